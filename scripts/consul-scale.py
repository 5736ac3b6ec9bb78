#!/usr/bin/env python3
"""Benchmarks a Consul API server with many services, health checks and blocking queries. Has no dependencies.

  PAXOSSTORE_CONSUL=1 scripts/cluster.sh up 3
  scripts/consul-scale.py 127.0.0.1:8500 127.0.0.1:28500 127.0.0.1:38500

The same command measures a real agent: start `consul agent -dev -log-level err` and name its address."""

import argparse
import asyncio
import json
import os
import socket
import statistics
import subprocess
import threading
import time

MOST_CALLS = 64


class Connection:
    """One HTTP/1.1 connection that reconnects after an error."""

    def __init__(self, address):
        self.address, self.streams = address, None

    async def call(self, method, path, body=None):
        """Returns the index and the body of the answer."""
        if self.streams is None:
            self.streams = await asyncio.open_connection(*self.address.rsplit(":", 1))
        reader, writer = self.streams
        data = b"" if body is None else json.dumps(body).encode()
        writer.write(f"{method} {path} HTTP/1.1\r\nHost: {self.address}\r\nContent-Length: {len(data)}\r\n\r\n".encode() + data)
        status, index, length = int((await reader.readline()).split()[1]), 0, None
        while (line := await reader.readline()) not in (b"\r\n", b""):
            name, value = line.decode().split(":", 1)
            if name.lower() == "x-consul-index":
                index = int(value)
            if name.lower() == "content-length":
                length = int(value)
        text = await (reader.readexactly(length) if length is not None else self.chunks(reader))
        if status != 200:
            raise RuntimeError(f"{method} {path}: {status} {text.decode()}")
        return index, text

    @staticmethod
    async def chunks(reader):
        text = b""
        while size := int(await reader.readline(), 16):
            text += await reader.readexactly(size)
            await reader.readline()
        await reader.readline()
        return text


def service(number, port, interval, tag):
    check = {"TCP": f"127.0.0.1:{port}", "Interval": interval, "Timeout": "5s"}
    return {"Name": f"s{number}", "ID": f"s{number}", "Port": port, "Tags": [tag], "Check": check}


def servers(addresses):
    """Returns the processes that listen on the addresses."""
    found = {}
    for address in addresses:
        text = subprocess.run(["ss", "-Hltnp", f"sport = :{address.rsplit(':', 1)[1]}"], capture_output=True, text=True, check=True).stdout
        found[address] = int(text.split("pid=")[1].split(",")[0])
    return found


def cpu_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return next(int(line.split()[1]) / 1024 for line in file if line.startswith("VmRSS"))


async def register(options, port):
    waiting = iter(range(options.services))

    async def work(connection):
        for number in waiting:
            await connection.call("PUT", "/v1/agent/service/register", service(number, port, options.interval, "a"))

    begun = time.monotonic()
    await asyncio.gather(*(work(Connection(options.address[i % len(options.address)])) for i in range(MOST_CALLS)))
    print(f"{options.services} services with checks registered in {time.monotonic() - begun:.1f} s", flush=True)


async def all_pass(options):
    begun, connection = time.monotonic(), Connection(options.address[0])
    while (left := len(json.loads((await connection.call("GET", "/v1/health/state/critical"))[1]))) > 0:
        if time.monotonic() - begun > 300:
            raise SystemExit(f"{left} checks are critical after 300 s")
        await asyncio.sleep(1)
    print(f"all checks pass {time.monotonic() - begun:.1f} s later", flush=True)


async def rest(options, pids, what):
    before = {a: cpu_seconds(p) for a, p in pids.items()}
    await asyncio.sleep(options.seconds)
    for address, pid in pids.items():
        print(f"{what}: {address} uses {100 * (cpu_seconds(pid) - before[address]) / options.seconds:.1f} % of a core, {memory(pid):.0f} MB", flush=True)


async def wake(options, port):
    """Updates services one at a time, and measures how long each blocking query takes to return."""
    connections = [Connection(options.address[i % len(options.address)]) for i in range(options.queries)]
    gate = asyncio.Semaphore(MOST_CALLS)

    async def first(number):
        async with gate:
            return (await connections[number].call("GET", f"/v1/health/service/s{number}"))[0]

    indexes = await asyncio.gather(*(first(i) for i in range(options.queries)))
    answered = {}

    async def wait(number):
        await connections[number].call("GET", f"/v1/health/service/s{number}?index={indexes[number]}&wait=600s")
        answered[number] = time.monotonic()

    waiting = [asyncio.create_task(wait(i)) for i in range(options.queries)]
    await asyncio.sleep(5)
    print(f"{options.queries} queries wait; {len(answered)} of them have an answer already", flush=True)
    await rest(options, servers(options.address), "queries waiting")
    writer, times = Connection(options.address[0]), []
    for number in range(0, options.queries, max(1, options.queries // options.changes)):
        if number in answered:
            continue
        begun = time.monotonic()
        await writer.call("PUT", "/v1/agent/service/register", service(number, port, options.interval, "b"))
        await asyncio.wait_for(waiting[number], 30)
        times.append(1000 * (answered[number] - begun))
    times.sort()
    print(f"wake-up after a change, from its request: median {statistics.median(times):.1f} ms, 99 % {times[int(0.99 * len(times))]:.1f} ms, {len(times)} changes")
    for task in waiting:
        task.cancel()


async def main(options):
    def accept():
        while True:
            listener.accept()[0].close()

    # A separate thread answers the probes, because they continue while the event loop shuts down.
    listener = socket.create_server(("127.0.0.1", 0), backlog=4096)
    threading.Thread(target=accept, daemon=True).start()
    port = listener.getsockname()[1]
    await register(options, port)
    await all_pass(options)
    await rest(options, servers(options.address), "checks only")
    await wake(options, port)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("address", nargs="+", help="host:port of Consul's HTTP API, one for each server")
    parser.add_argument("--services", type=int, default=10_000)
    parser.add_argument("--queries", type=int, default=5_000, help="number of blocking queries, one per service")
    parser.add_argument("--interval", default="30s", help="interval of each service's TCP check")
    parser.add_argument("--changes", type=int, default=200, help="number of service updates")
    parser.add_argument("--seconds", type=int, default=20, help="duration of each CPU measurement")
    asyncio.run(main(parser.parse_args()))
