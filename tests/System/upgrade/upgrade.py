#!/usr/bin/python3
"""Upgrades clusters of each release to this version, with users and with data on all APIs.

    tests/System/upgrade/upgrade.py [PATTERN...]

A pattern such as 'rolling-*' or '*-sqlite' selects cases; --list prints them. PAXOSTEST_SERVER and PAXOSTEST_CTL name
the managed programs of this version, and PAXOSTEST_RELEASES a folder with COMMIT/server, COMMIT/ctl and
COMMIT/embedded. The script builds what is missing, the releases from git's history. It needs python3-kazoo, etcdctl
and PostgreSQL 15.
"""
import collections
import contextlib
import fnmatch
import functools
import json
import logging
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback

from clients import LARGE, Clients, basic, encode
from members import PASSWORD, Cluster, Member, Refused, postgres, request, run, until

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
RELEASES = pathlib.Path(os.environ.get("PAXOSTEST_RELEASES", REPOSITORY / "artifacts/releases"))

# A rolling upgrade starts from the previous release. A cluster of an older one stops and starts.
FORMAT_1 = "e1073c81"
LEVEL_1 = "b0c6a3b4"
PREVIOUS = "8a2e4877"
COMMITS = [FORMAT_1, LEVEL_1, PREVIOUS]

EMBEDDED_PROJECT = """<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework></PropertyGroup>
  <ItemGroup><ProjectReference Include="{sources}/src/PaxosStore.Embedded/PaxosStore.Embedded.csproj" /></ItemGroup>
</Project>"""

JOURNALS = {
    "files": lambda: contextlib.nullcontext({}),
    "sqlite": lambda: contextlib.nullcontext(
        {"storage-provider": "SQLite.MS", "storage-connection": "Data Source={directory}/journal.db"}
    ),
    "postgres": postgres,
}

Release = collections.namedtuple("Release", "server ctl")


def build(sources, target):
    run("dotnet", "build", sources / "src/PaxosStore.Server", "--output", target / "server")
    run("dotnet", "build", sources / "src/PaxosStore.Cli", "--output", target / "ctl")


def programs_in(folder):
    return Release(folder / "server/PaxosStore.Server", folder / "ctl/paxosctl")


@contextlib.contextmanager
def sources_of(commit):
    with tempfile.TemporaryDirectory() as sources:
        run("git", "-C", REPOSITORY, "archive", "--output", f"{sources}/sources.tar", commit)
        run("tar", "-xf", "sources.tar", cwd=sources)
        yield pathlib.Path(sources)


def release_of(commit):
    programs = programs_in(RELEASES / commit)
    if not programs.ctl.exists():
        with sources_of(commit) as sources:
            build(sources, RELEASES / commit)
    return programs


def build_application(sources, target):
    with tempfile.TemporaryDirectory() as project:
        shutil.copy(pathlib.Path(__file__).with_name("embedded.cs"), project)
        pathlib.Path(project, "embedded.csproj").write_text(EMBEDDED_PROJECT.format(sources=sources))
        run("dotnet", "build", project, "--output", target)


def application_of(commit):
    program = RELEASES / commit / "embedded/embedded"
    if not program.exists():
        with sources_of(commit) as sources:
            build_application(sources, program.parent)
    return program


@functools.cache
def this_application():
    program = REPOSITORY / "artifacts/upgrade/embedded/embedded"
    build_application(REPOSITORY, program.parent)
    return program


@functools.cache
def this_version():
    if "PAXOSTEST_SERVER" in os.environ:
        return Release(os.environ["PAXOSTEST_SERVER"], os.environ["PAXOSTEST_CTL"])
    build(REPOSITORY, REPOSITORY / "artifacts/upgrade")
    return programs_in(REPOSITORY / "artifacts/upgrade")


def latest_level():
    help_text = (REPOSITORY / "src/PaxosStore.Platform/reference.conf").read_text()
    return int(re.search(r"int 1\.\.(\d+)\n.*\n *max-feature-level", help_text)[1])


def metric_of(member, name):
    metrics = request(member.etcd, "GET", "/metrics", headers=basic("root"))
    return int(re.search(rf"^{name}\S* (\d+)", metrics, re.MULTILINE)[1])


def level_of(member):
    return metric_of(member, "paxosstore_feature_level")


def stored_level_of(member):
    return int(re.search(r"^feature-level=(\d+)", (member.directory / "identity").read_text(), re.MULTILINE)[1])


def find_leader(members):
    return next((member for member in members if metric_of(member, "etcd_server_is_leader")), None)


def defragment(member, *options):
    endpoint = f"--endpoints=127.0.0.1:{member.etcd}"
    run("etcdctl", endpoint, f"--user=root:{PASSWORD}", "--command-timeout=60s", "defrag", *options)


def check_upgraded(cluster, clients):
    until("the level rises", lambda: all(level_of(member) == latest_level() for member in cluster.members))
    clients.add_data()
    clients.check()
    clients.await_narrowed_policy()
    for member in cluster.members:
        assert not re.search(r"differs|CORRUPT", member.log.read_text()), f"the state of {member.name} differs"


def replace(member, release, clients, *flags):
    """The next program must also load a snapshot that the last one has written."""
    defragment(member)
    member.stop()
    member.start(release, *flags)
    member.await_ready()
    clients.await_writes()


def upgrade_rolling(folder, old, cluster, clients):
    first, second, third = cluster.members
    new, level = this_version(), level_of(first)
    held = ["--max-feature-level", str(level)]
    steps = [
        # All members run this version at the old level, and one of them returns.
        *[(member, new, held) for member in cluster.members],
        (first, old, []),
        # The last old voter alone holds the level.
        (second, new, []),
        (third, new, []),
    ]
    with clients.load():
        for member, release, flags in steps:
            replace(member, release, clients, *flags)
            assert level_of(member) == level, "the level has risen beside an old voter"
        clients.add_data()
        remark = upgrade_last_and_kill_leader(first, cluster)
        until("the level rises", lambda: level_of(first) == latest_level())
        clients.await_writes()
    check_upgraded(cluster, clients)
    return remark


def upgrade_last_and_kill_leader(last, cluster):
    """The rise begins when a directory records the level, and ends when those of all voters have."""
    others = [member for member in cluster.members if member is not last]
    last.stop()
    until("another member leads", lambda: find_leader(others))
    leader = find_leader(others)
    last.start(this_version())
    until("the rise begins", lambda: latest_level() in map(stored_level_of, cluster.members), pause=0.002)
    leader.stop(signal.SIGKILL)
    recorded = [stored_level_of(member) for member in cluster.members].count(latest_level())
    last.await_ready()
    leader.start(this_version())
    leader.await_ready()
    return f"the leader was killed when {recorded} of 3 directories had the level"


def upgrade_too_far(folder, old, cluster, clients):
    """A rolling upgrade skips a release. Takes the step that the refusal names, while one host is dead."""
    first, second, third = cluster.members
    new = this_version()
    first.stop()
    first.start(new)
    until("the old members are refused", lambda: first.log.read_text().count("refusing member") >= 2)
    with clients.load():
        clients.await_writes()
    assert not first.is_ready(), "the member serves beside members that are two levels older"

    second.stop()
    third.stop()
    second.start(new)
    for member in (first, second):
        member.await_ready()
        clients.check_data(member)
    third.start(new)
    third.await_ready()
    check_upgraded(cluster, clients)


def upgrade_cold(folder, old, cluster, clients):
    """One member has an early snapshot and one a late one. The third has none, and lags."""
    new = this_version()
    for member in cluster.members[:2]:
        defragment(member)
        clients.add_data()
    cluster.members[2].stop()
    until("ZooKeeper's client is connected", lambda: clients.zookeeper.retry(clients.zookeeper.exists, "/"))
    clients.add_data()
    backup, export = folder / "saved.snapshot", folder / "exported.snapshot"
    cluster.ctl(old, "snapshot", "save", backup)
    cluster.stop(signal.SIGKILL)

    run(new.ctl, "offline", "export", export, "--config-file", cluster.members[0].config)
    for source in (backup, export):
        with Cluster(folder / source.stem, 1, {}) as restored:
            [member] = restored.members
            run(new.ctl, "offline", "restore", source, "--copy", "--allow-open-access", "--data-dir", member.directory)
            restored.start(new)
            assert level_of(member) == latest_level()
            clients.check_data(member)

    cluster.start(new)
    clients.check()
    check_upgraded(cluster, clients)
    cluster.stop(signal.SIGKILL)
    cluster.start(new)
    clients.check()


def upgrade_after_refusal(folder, old, cluster, clients):
    """A quota has refused a write, and quotas count otherwise in format 1. Takes the step that the refusal names."""
    first = cluster.members[0]
    cluster.ctl(old, "quota", "set", "small/", "1KiB")
    with contextlib.suppress(Refused):
        request(first.etcd, "PUT", "/kv/small/key", "v" * 2000, basic("root"))
        raise AssertionError("the quota has refused nothing")
    cluster.stop()
    files = first.hash_files()
    first.start(this_version())
    assert first.process.wait(120) != 0 and "etcdctl defrag --cluster" in first.log.read_text()
    assert first.hash_files() == files, "the refusal has changed a file"

    cluster.start(old)
    defragment(first, "--cluster")
    cluster.stop()
    cluster.start(this_version())
    check_upgraded(cluster, clients)


def upgrade_embedded(folder, commit):
    """Some keys are in a snapshot, and the others and a lease only in the journal."""
    member = Member(folder, "embedded")
    flags = [f"--DataDirectory={member.directory}", f"--ListenClientUrl=http://127.0.0.1:{member.etcd}"]
    keys = {encode(f"key{number}"): encode(f"{number}{LARGE}") for number in range(20)}

    def call(path, body):
        return json.loads(request(member.etcd, "POST", f"/v3/{path}", body))

    def start(program):
        member.run(program, *flags, f"--ListenPeerUrl=http://127.0.0.1:{member.peer}")
        member.await_ready()

    try:
        start(application_of(commit))
        for number, (key, value) in enumerate(keys.items()):
            call("kv/put", {"key": key, "value": value})
            if number == len(keys) // 2:
                call("maintenance/defragment", {})
        lease = call("lease/grant", {"TTL": 3600})["ID"]
        call("kv/put", {"key": encode("lock"), "value": encode("holder"), "lease": lease})
        every_key = {"key": encode("\0"), "range_end": encode("\0")}
        before = call("kv/range", every_key)["kvs"]
        assert len(before) == len(keys) + 1
        for _ in range(2):
            member.stop(signal.SIGKILL)
            start(this_application())
            assert call("kv/range", every_key)["kvs"] == before, "the keys differ"
            assert int(call("lease/timetolive", {"ID": lease})["TTL"]) > 0
            until("the level rises", lambda: stored_level_of(member) == latest_level())
        return f"{len(before)} keys"
    finally:
        member.stop(signal.SIGKILL)


def upgrade_cluster(folder, upgrade, commit, journal):
    old = release_of(commit)
    closed = "zookeeper" if journal == "sqlite" else "consul"
    with JOURNALS[journal]() as storage, Cluster(folder / "cluster", 3, storage) as cluster:
        cluster.start(old)
        with contextlib.closing(Clients(cluster, old, closed, closes_all=commit not in (FORMAT_1, LEVEL_1))) as clients:
            clients.add_data()
            remark = upgrade(folder, old, cluster, clients)
            writes = sum(len(names) for names in clients.written.values())
            return f"{writes} writes, {remark}" if remark else f"{writes} writes"


def list_cases():
    for journal in JOURNALS:
        yield f"rolling-{PREVIOUS}-{journal}", (upgrade_cluster, upgrade_rolling, PREVIOUS, journal)
        for commit in COMMITS:
            yield f"cold-{commit}-{journal}", (upgrade_cluster, upgrade_cold, commit, journal)
    yield f"refused-{FORMAT_1}-files", (upgrade_cluster, upgrade_after_refusal, FORMAT_1, "files")
    yield f"refused-{LEVEL_1}-files", (upgrade_cluster, upgrade_too_far, LEVEL_1, "files")
    for commit in COMMITS:
        yield f"embedded-{commit}", (upgrade_embedded, commit)


def main(patterns):
    cases = {name: case for name, case in list_cases() if any(fnmatch.fnmatch(name, p) for p in patterns or ["*"])}
    if not cases:
        print(*(name for name, _ in list_cases()) if patterns == ["--list"] else [__doc__], sep="\n")
        return 0 if patterns in (["--list"], ["--help"]) else 2

    # Kazoo logs every lost connection, and members stop all the time.
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    failures = 0
    for name, (upgrade, *arguments) in cases.items():
        folder, began = pathlib.Path(tempfile.mkdtemp(prefix="paxosstore-upgrade-")), time.monotonic()
        try:
            summary = upgrade(folder, *arguments)
            print(f"ok      {name}: {summary}, {time.monotonic() - began:.0f} s", flush=True)
            shutil.rmtree(folder)
        except Exception:
            failures += 1
            print(f"FAILED  {name}; the logs are in {folder}\n{traceback.format_exc()}", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
