"""Programs that use Patroni's, ZooKeeper's and Consul's clients. ClientLog.cs describes the lines that they print.

Usage: programs.py patroni|kazoo|consul ADDRESS...
Starts one program for each address.
"""
import itertools
import logging
import os
import random
import subprocess
import sys
import threading
import time

import consul
from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
from patroni.dcs.etcd3 import Etcd3

PAUSE = 0.5


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments).start()


class Program:
    def __init__(self, number, addresses):
        self.number = number
        self.addresses = addresses
        self.address = addresses[number]

    def report(self, kind, detail=""):
        os.write(1, f"@ {time.time_ns() // 1_000_000} {self.number} {kind} {detail}\n".encode())

    def call(self, kind, function):
        self.report(kind)
        try:
            self.report("done", function())
        except Exception as error:
            self.report("failed", repr(error))

    def work(self, write, read):
        self.report("ready")
        while True:
            self.call("write", write)
            time.sleep(PAUSE)
            self.call("read", read)


class Kazoo(Program):
    def run(self):
        tls = {"use_ssl": True, "ca": "ca.crt", "certfile": "app.crt", "keyfile": "app.key"}

        # kazoo shuffles its hosts, and goes on to the next when one fails. This draw puts the program's member first.
        hosts = sorted(self.addresses, key=lambda address: (address != self.address, random.random()))
        self.client = KazooClient(
            [f"{host}:2281" for host in hosts], randomize_hosts=False, default_acl=CREATOR_ALL_ACL, **tls
        )
        self.client.start(timeout=60)
        self.client.retry(self.client.ensure_path, "/signal")
        self.client.Lock(f"/lock{self.number}").acquire()
        self.client.add_listener(self.on_state)
        self.client.DataWatch("/signal", lambda _, stat: self.report("saw", stat.version if stat else 0))
        self.work(lambda: self.client.set("/signal", b"x").version, self.read)

    def on_state(self, state):
        if state == "LOST":
            self.report("lost", "the session has expired")

    def read(self):
        # ZooKeeper promises a fresh read only after a sync.
        self.client.sync("/signal")
        return self.client.get("/signal")[1].version


class Consul(Program):
    """Uses the agent of its host. python-consul has no lock, so Consul's command line holds it."""

    def run(self):
        holder = self.lock()
        spawn(lambda: self.report("lost", f"consul lock has exited with {holder.wait()}"))
        self.keys = consul.Consul(self.address).kv
        self.write()
        spawn(self.watch)
        self.work(self.write, lambda: self.revision(self.keys.get("app/signal")[1]))

    def lock(self):
        # The command fails until the agent has found its server and registered its node.
        command = ["consul", "lock", f"-http-addr={self.address}:8500", f"app/lock{self.number}"]
        while True:
            holder = subprocess.Popen([*command, "echo held; exec sleep infinity"], stdout=subprocess.PIPE)
            if holder.stdout.readline() == b"held\n":
                return holder
            time.sleep(2 * PAUSE)

    @staticmethod
    def revision(entry):
        return entry["ModifyIndex"] if entry else 0

    def write(self):
        # Consul ignores a write that changes nothing, and its reply has no index.
        if not self.keys.put("app/signal", str(time.time_ns())):
            raise RuntimeError("the put was refused")
        return 0

    def watch(self):
        keys = consul.Consul(self.address).kv
        index = None
        while True:
            try:
                index, entry = keys.get("app/signal", index=index)
                self.report("saw", self.revision(entry))
            except Exception as error:
                # A watch in Consul is a loop of blocking queries that goes on after an error.
                logging.warning("a blocking query failed: %r", error)
            time.sleep(PAUSE)


class Patroni(Program):
    """Makes the calls of a primary's main loop through Patroni's own client, without a PostgreSQL."""

    DEFAULTS = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}

    def connect(self):
        url = f"https://{self.address}:2379"

        # All programs watch one scope, and each is a primary with a leader key of its own.
        class Store(Etcd3):
            _LEADER = f"leader{self.number}"

            # Patroni would start on a random member.
            def get_etcd_client(self, *arguments):
                client = super().get_etcd_client(*arguments)
                client.set_base_uri(url)
                return client

        return Store({
            **self.DEFAULTS,
            "namespace": "/app/",
            "scope": "patroni",
            "name": f"primary{self.number}",
            "hosts": self.addresses,
            "protocol": "https",
            "cacert": "ca.crt",
            "cert": "nameless.crt",
            "key": "nameless.key",
            "username": "app",
            "password": "secret",
        })

    def run(self):
        spawn(self.change_configuration, self.connect())
        self.store = self.connect()
        if not self.store.attempt_to_acquire_leader():
            raise RuntimeError("Patroni did not get the leader key")
        self.lease = self.store._lease
        spawn(self.watch)
        while not self.store.get_cluster().leader:
            time.sleep(PAUSE)
        self.report("ready")
        for position in itertools.count(1):
            next_cycle = time.monotonic() + self.store.loop_wait
            self.call("write", lambda: self.cycle(position))
            time.sleep(max(0, next_cycle - time.monotonic()))

    def cycle(self, position):
        try:
            leader = self.store.get_cluster().leader
            if not self.store.update_leader(position) or not leader or self.store._lease != self.lease:
                self.lease = self.store._lease
                raise RuntimeError("the leader key was not renewed")
        except Exception as error:
            self.report("lost", f"Patroni would demote its primary: {error!r}")
            raise
        if not self.store.touch_member({"xlog_location": position}):
            raise RuntimeError("the member key was not written")
        return 0

    def watch(self):
        # Patroni reads from a cache that its watch fills. It does not expect that cache to be fresh.
        cache = self.store._client._kv_cache
        while True:
            if entry := cache.get(cache._config_key):
                self.report("saw", entry["mod_revision"])
            time.sleep(PAUSE)

    def change_configuration(self, operator):
        # A client puts its own writes into its cache, which would hide a silent watch. So another client writes.
        while True:
            try:
                self.report("exists", operator._client.put(operator.config_path, "{}")["header"]["revision"])
            except Exception as error:
                logging.warning("the operator's write failed: %r", error)
            time.sleep(4 * PAUSE)


def crash(failure):
    logging.error("a program has crashed", exc_info=failure.exc_value)
    os._exit(1)


def main(name, *addresses):
    logging.basicConfig(format="%(asctime)s %(threadName)s %(message)s")
    threading.excepthook = crash
    kind = {"patroni": Patroni, "kazoo": Kazoo, "consul": Consul}[name]
    for number in range(len(addresses)):
        spawn(kind(number, list(addresses)).run)
    threading.Event().wait()


main(*sys.argv[1:])
