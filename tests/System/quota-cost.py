#!/usr/bin/env python3
"""Measures what prefix quotas cost a member.

    tests/System/quota-cost.py PATH/TO/paxosstore PATH/TO/paxosctl

Two members get the same million new keys in alternating rounds, and one of them has 100 quotas. The script prints the
CPU time of a put for each. The keys come in transactions of 100, so that the network and the disk hide little of the
difference. The other member then gets a quota on all its keys, and the script fails if a lease of 2 s ends meanwhile.
It needs Linux, curl, 6 GB of memory, and the local ports 2379 to 2382.
"""
import base64
import contextlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time

QUOTAS = 100
ROUNDS = 20
TRANSACTIONS_PER_ROUND = 500


class Member:
    def __init__(self, stack, port):
        self.port = port
        self.costs = []
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        flags = [
            f"--data-dir={stack.enter_context(tempfile.TemporaryDirectory())}",
            f"--listen-client-urls=http://127.0.0.1:{port}",
            f"--listen-peer-urls=http://127.0.0.1:{port + 1}",
            "--log-level=error",
        ]
        self.process = stack.enter_context(subprocess.Popen([sys.argv[1], *flags]))
        stack.callback(self.process.kill)
        wait = "curl --silent --fail --noproxy * --retry 60 --retry-delay 1 --retry-all-errors".split()
        subprocess.run([*wait, f"127.0.0.1:{port}/readyz"], check=True, stdout=subprocess.DEVNULL)

    def ctl(self, *arguments):
        return [sys.argv[2], f"--endpoints=127.0.0.1:{self.port}", *arguments]

    def call(self, path, request):
        self.connection.request("POST", f"/v3/{path}", json.dumps(request))
        reply = json.load(self.connection.getresponse())
        if "error" in reply:
            sys.exit(f"FAILED: {path}: {reply}")
        return reply

    def cpu_seconds(self):
        with open(f"/proc/{self.process.pid}/stat") as file:
            return sum(map(int, file.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def write_round(self, number):
        before = self.cpu_seconds()
        for transaction in range(TRANSACTIONS_PER_ROUND):
            keys = (f"/apps/{app}/{number}/{transaction}".encode() for app in range(QUOTAS))
            puts = [{"request_put": {"key": base64.b64encode(key).decode()}} for key in keys]
            self.call("kv/txn", {"success": puts})
        self.costs.append((self.cpu_seconds() - before) * 1e6 / (TRANSACTIONS_PER_ROUND * QUOTAS))


def compare_puts(plain, limited):
    for app in range(QUOTAS):
        command = limited.ctl("quota", "set", f"/apps/{app}/", "3MiB", "--memory=3MiB")
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    for number in range(ROUNDS):
        for member in (plain, limited) if number % 2 else (limited, plain):
            member.write_round(number)
    for name, member in (("no quota", plain), (f"{QUOTAS} quotas", limited)):
        low, median, high = statistics.quantiles(member.costs)
        print(f"{name}: {median:.1f} us of CPU for each put; half of the rounds took {low:.1f} to {high:.1f} us")


def set_quota_beside_lease(member):
    lease = {"ID": member.call("lease/grant", {"TTL": 2})["ID"]}
    slowest = 0
    with subprocess.Popen(member.ctl("quota", "set", "/apps/", "300MiB", "--memory=300MiB")) as command:
        has_ended = False
        while not has_ended:
            has_ended = command.poll() is not None
            started = time.monotonic()
            if "TTL" not in member.call("lease/keepalive", lease)["result"]:
                sys.exit("FAILED: the lease has ended")
            slowest = max(slowest, time.monotonic() - started)
    if command.returncode != 0:
        sys.exit("FAILED: the quota was not set")
    print(f"OK: the lease lives, and its slowest renewal took {slowest * 1000:.0f} ms")


if len(sys.argv) != 3:
    sys.exit(__doc__)
with contextlib.ExitStack() as members:
    without_quotas = Member(members, 2379)
    compare_puts(without_quotas, Member(members, 2381))
    set_quota_beside_lease(without_quotas)
