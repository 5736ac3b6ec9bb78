"""sampler.py LOGS: appends a row to samples.csv for each member that serves, every few seconds."""

import contextlib
import csv
import os
import re
import statistics
import sys
import threading
import time
from pathlib import Path

from apis import FAILURES, MEMBERS, Etcd, Https, encode, now

LOGS = sys.argv[1]
PROBES = 5
MIB = 1 << 20

# Fewer revisions than this say little about their average size.
MIN_ARCHIVED_REVISIONS = 1000

COLUMNS = """time member pid memory_mib threads descriptors connections files disk_mib history_files history_mib
    history_bytes_per_revision keys data_mib latency_ms""".split()


def sample_latency(member):
    """Measures a put and a linearizable read, on a connection that is already open."""
    key, times = encode(f"/life/probe/{member}"), []
    with contextlib.closing(Etcd(member)) as etcd:
        etcd.post("kv/range", key=key)
        for _ in range(PROBES):
            time.sleep(0.5)
            began = now()
            etcd.post("kv/put", key=key)
            etcd.post("kv/range", key=key)
            times.append(now() - began)
    return {"latency_ms": statistics.median(times) * 1000}


def sample_process(pid):
    process = Path(f"/proc/{pid}")
    status = dict(re.findall(r"^(\w+):\s+(\d+)", (process / "status").read_text(), re.MULTILINE))
    sockets = [line.split() for table in ("tcp", "tcp6") for line in (process / "net" / table).read_text().splitlines()]
    established = {f"socket:[{fields[9]}]" for fields in sockets if fields[3] == "01"}
    targets = []
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(descriptor))
    connections = sum(target in established for target in targets)
    return {
        "pid": pid,
        "memory_mib": (int(status["RssAnon"]) + int(status["RssShmem"]) + int(status["VmSwap"])) / 1024,
        "threads": int(status["Threads"]),
        "descriptors": len(targets) - connections,
        "connections": connections,
    }


def sample_data(member):
    with contextlib.closing(Https(member, 2379, identity="tls/root")) as https:
        text = https.send("GET", "/metrics").read().decode()
    metrics = {name: float(value) for name, value in re.findall(r"^(\w+) (\S+)$", text, re.MULTILINE)}
    sizes = {path: path.stat().st_size for path in Path(LOGS, "data", member, "lib").rglob("*") if path.is_file()}
    history = {path: size for path, size in sizes.items() if path.suffix == ".history"}

    # The name of a history file begins with its first revision, unless it is a copy. m1 is never replaced.
    originals = Path(LOGS, "data", "m1", "lib").rglob("*.history")
    compacted = metrics["etcd_debugging_mvcc_compact_revision"]
    archived = compacted - min((int(path.name[:16], 16) for path in originals), default=compacted)
    return {
        "files": len(sizes) - len(history),
        "disk_mib": (sum(sizes.values()) - sum(history.values())) / MIB,
        "history_files": len(history),
        "history_mib": sum(history.values()) / MIB,
        "history_bytes_per_revision": sum(history.values()) / archived if archived >= MIN_ARCHIVED_REVISIONS else "",
        "keys": metrics["etcd_debugging_mvcc_keys_total"] + metrics["zk_znode_count"],
        "data_mib": metrics["etcd_mvcc_db_total_size_in_bytes"] / MIB,
    }


def follow(member, file, mutex):
    while True:
        try:
            row = sample_latency(member) | sample_data(member) | sample_process(int(Path(f"{member}.pid").read_text()))
        except (*FAILURES, KeyError, ValueError) as error:
            # A member may end at any moment. The report fails if a rest lacks samples.
            print(time.strftime("%T"), member, repr(error)[:300], flush=True)
            time.sleep(1)
            continue
        row |= {"time": now(), "member": member}
        with mutex:
            csv.writer(file).writerow(round(row[c], 2) if isinstance(row[c], float) else row[c] for c in COLUMNS)


def main():
    file, mutex = open(f"{LOGS}/samples.csv", "w", buffering=1), threading.Lock()
    csv.writer(file).writerow(COLUMNS)
    for member in MEMBERS:
        threading.Thread(target=follow, args=(member, file, mutex)).start()


main()
