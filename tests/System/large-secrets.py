#!/usr/bin/env python3
"""Starts a real kube-apiserver on a member that has the heap of a 1 GB container and holds 1.5 GB of secrets.

    tests/System/large-secrets.py "$(scripts/publish.sh)" PATH/TO/kube-apiserver

It passes if kube-apiserver becomes ready and caches all secrets, while a lease of 5 s lives. kube-apiserver needs about
8 GB of memory for that. conda-forge has it in kubernetes-server. The run uses the local ports 2379, 2380, 6443.
"""
import base64
import contextlib
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

SECRETS = 15_000
SECRET_BYTES = 100_000
HEAP_BYTES = 768 << 20
LEASE_SECONDS = 5
STORE = "http://127.0.0.1:2379"


def fetch(url, body=None, headers=None):
    # kube-apiserver signs its own certificate.
    tls = urllib.request.HTTPSHandler(context=ssl._create_unverified_context())
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
    with opener.open(urllib.request.Request(url, body, headers or {}), timeout=60) as reply:
        return reply.read()


def etcd(path, request):
    return json.loads(fetch(f"{STORE}/v3/{path}", json.dumps(request).encode()))


def kube(path, accept="*/*"):
    return fetch(f"https://127.0.0.1:6443{path}", headers={"Authorization": "Bearer token", "Accept": accept})


def eventually(what, action):
    deadline = time.monotonic() + 300
    while True:
        try:
            return action()
        except OSError as error:
            if time.monotonic() > deadline:
                sys.exit(f"FAILED: {what}: {error}")
            time.sleep(0.5)


def field(number, content):
    """Encodes a protobuf field that has a length."""
    head = bytearray([number << 3 | 2])
    length = len(content)
    while length >= 0x80:
        head.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes(head) + bytes([length]) + content


def put_secret(number, data):
    """Returns the operation that stores a secret as kube-apiserver would."""
    name = f"release-{number}".encode()
    secret = field(1, field(1, name) + field(3, b"default")) + field(2, field(1, b"release") + field(2, data))
    value = b"k8s\0" + field(1, field(1, b"v1") + field(2, b"Secret")) + field(2, secret)
    key = b"/registry/secrets/default/" + name
    return {"request_put": {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}}


def renew(lease, stop, times):
    while not stop.wait(1):
        start = time.monotonic()
        etcd("lease/keepalive", {"ID": lease})
        times.append(time.monotonic() - start)


def start(stack, command, **environment):
    log = stack.enter_context(open(os.path.basename(command[0]) + ".log", "w"))
    process = stack.enter_context(subprocess.Popen(command, env=environment, stdout=log, stderr=log))
    stack.callback(process.kill)
    return process


def start_api_server(stack, program):
    subprocess.run(["openssl", "genrsa", "-out", "sa.key"], check=True, capture_output=True)
    pathlib.Path("tokens.csv").write_text("token,admin,1,system:masters\n")
    flags = (
        f"--etcd-servers {STORE} --cert-dir . --token-auth-file tokens.csv --service-account-key-file sa.key "
        "--service-account-signing-key-file sa.key --service-account-issuer https://kubernetes.default.svc "
        "--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none"
    )
    start(stack, [program, *flags.split()])


def run(stack, server, api_server):
    member = start(stack, [server, "--data-dir", "data"], DOTNET_GCHeapHardLimit=f"{HEAP_BYTES:x}")
    eventually("the member is healthy", lambda: fetch(f"{STORE}/health"))
    print(f"writing {SECRETS} secrets of {SECRET_BYTES} bytes", flush=True)
    data = os.urandom(SECRET_BYTES)
    for first in range(0, SECRETS, 10):
        etcd("kv/txn", {"success": [put_secret(number, data) for number in range(first, first + 10)]})

    lease = etcd("lease/grant", {"TTL": LEASE_SECONDS})["ID"]
    stop = threading.Event()
    times = []
    stack.callback(stop.set)
    threading.Thread(target=renew, args=(lease, stop, times), daemon=True).start()
    started = time.monotonic()
    start_api_server(stack, api_server)
    eventually("kube-apiserver is ready", lambda: kube("/readyz"))
    print(f"kube-apiserver is ready after {time.monotonic() - started:.0f} s", flush=True)

    names = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
    cached = len(json.loads(eventually("a list", lambda: kube("/api/v1/secrets?resourceVersion=0", names)))["items"])
    lives = int(etcd("lease/timetolive", {"ID": lease}).get("TTL", 0)) >= 0
    peak = int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{member.pid}/status").read_text())[1]) >> 10
    print(f"it lists {cached} secrets; the member's peak memory was {peak} MB")
    print(f"the lease lives: {lives}; the slowest of {len(times)} renewals took {max(times):.2f} s")
    return cached == SECRETS and lives


if len(sys.argv) != 3:
    sys.exit(__doc__)
programs = [os.path.abspath(path) for path in sys.argv[1:]]
with contextlib.ExitStack() as cleanup:
    os.chdir(cleanup.enter_context(tempfile.TemporaryDirectory()))
    if not run(cleanup, *programs):
        sys.exit("FAILED")
print("OK")
