"""clients.py LOGS: puts a steady load on all APIs, and checks the answers.

Violations go to violations.log, and the work of each client to progress.json. The amount of data stays the same.
"""

import collections
import contextlib
import functools
import itertools
import json
import logging
import math
import os
import sys
import threading
import time
import traceback

import psycopg2

from apis import FAILURES, MEMBERS, TIMEOUT, Compacted, Consul, Etcd, Kubernetes, Refused, ZooKeeper, now

LOGS = sys.argv[1]
RING_KEYS = 20

# kube-apiserver compacts the revisions that are older than a minute.
MIN_HISTORY_SECONDS = 45

Restore = collections.namedtuple("Restore", "saving saved began ended")

# The store had this value at some moment between the two times.
Sighting = collections.namedtuple("Sighting", "value began ended")


def violation(text):
    with open(f"{LOGS}/violations.log", "a") as file:
        print(time.strftime("%T"), f"{threading.current_thread().name}: {text}", file=file)


@functools.lru_cache(maxsize=1)
def read_restores(_size):
    restores, times = [], {}
    with open(f"{LOGS}/events.log") as file:
        for moment, event, *_ in map(str.split, file):
            # /proc/uptime rounds down to hundredths.
            times[event] = float(moment) + (0.01 if event in ("saved", "restored") else 0)
            if event == "restoring":
                restores.append(Restore(times["saving"], times["saved"], times[event], math.inf))
            elif event == "restored":
                restores[-1] = restores[-1]._replace(ended=times[event])
    return restores


def restore_since(moment):
    """Returns the restore that may have taken effect after that moment, or None."""
    restores = read_restores(os.path.getsize(f"{LOGS}/events.log"))
    return restores[-1] if restores and restores[-1].ended > moment else None


def is_resting():
    with open(f"{LOGS}/events.log") as file:
        return file.read().endswith(" step rest\n")


class Client(threading.Thread):
    """Calls work() again and again, each time with a connection to the next member."""

    starts = itertools.count()

    def __init__(self, api, task):
        super().__init__(name=f"{api.__name__} {task}", daemon=True)
        self.api = api
        self.progress = {"last": 0, "done": 0, "errors": 0}

    def run(self):
        for turn in itertools.count(next(Client.starts)):
            try:
                with contextlib.closing(self.api(MEMBERS[turn % len(MEMBERS)])) as connection:
                    self.work(connection)
            except (*FAILURES, psycopg2.Error) as error:
                self.progress["errors"] += 1
                print(time.strftime("%T"), self.name, repr(error)[:300], flush=True)

                # A busy machine can explain a timeout, but without a fault the store has no reason to refuse.
                if isinstance(error, Refused) and self.api is not Kubernetes and is_resting():
                    violation(f"refused during a rest: {error}")
                time.sleep(0.5)
            except Exception as error:
                # An answer of an unexpected form fails the run, but need not end it.
                traceback.print_exc()
                violation(f"unexpected {error!r}; see clients-c.log")
                time.sleep(TIMEOUT)

    def succeed(self, began, count=1):
        self.progress.update(last=began, done=self.progress["done"] + count)


class Writer(Client):
    """Reads and then changes each key of a ring, which nobody else writes. A value is the time of its write."""

    # All APIs share the revisions.
    newest_revision = 0

    def __init__(self, api, pause):
        super().__init__(api, "writes")
        self.pause = pause
        self.sightings = [collections.deque([Sighting(0, 0, 0)], maxlen=2000) for _ in range(RING_KEYS)]
        self.unanswered = [set() for _ in range(RING_KEYS)]

    def work(self, connection):
        while not connection.has_old_certificate():
            began = now()
            written = sum(self.update(connection, key) for key in range(RING_KEYS))
            if written:
                self.succeed(began, written)

    def update(self, connection, key):
        time.sleep(self.pause)
        began = now()
        text, version = connection.read(key)
        old = float(text.split()[0]) if text else 0
        self.check(key, old, began)
        self.sightings[key].append(Sighting(old, began, now()))

        new, floor = now(), Writer.newest_revision
        self.unanswered[key].add(new)
        revision = connection.write(key, f"{new} {old}", version)
        if revision is None:
            return False
        if revision <= floor:
            violation(f"a write got the revision {revision}, after {floor} was acknowledged")
        Writer.newest_revision = max(revision, Writer.newest_revision)

        # The earlier attempts expect an older version, so they can't take effect any more.
        self.unanswered[key].clear()
        self.sightings[key].append(Sighting(new, new, now()))
        return True

    def check(self, key, value, began):
        last = self.sightings[key][-1]
        is_possible = value == last.value or value in self.unanswered[key]
        if restore := restore_since(last.began):
            oldest = next((seen.value for seen in reversed(self.sightings[key]) if seen.ended < restore.saving), 0)
            is_surely_restored = last.ended < restore.began and restore.ended < began
            is_possible = oldest <= value <= restore.saved or (is_possible and not is_surely_restored)
        if not is_possible:
            violation(f"key {key} has the value {value} after {last.value}" + (f" and {restore}" if restore else ""))


class Watcher(Client):
    """Follows the ring across all connections. Each value names the one before it, so a gap shows."""

    def __init__(self, api):
        super().__init__(api, "watch")
        self.revision = None

    def work(self, connection):
        if self.revision is None:
            self.heard = now()
            self.revision, self.texts = connection.list()
        try:
            for revision, key, text in connection.watch(self.revision):
                written, previous = map(float, text.split()[:2])
                expected = float(self.texts.get(key, "0").split()[0])
                if revision <= self.revision or previous != expected:
                    violation(f"after {expected} and revision {self.revision}, {revision} replaces {previous}")
                self.revision, self.texts[key], self.heard = revision, text, written
                self.succeed(written)
                if connection.has_old_certificate():
                    return
        except Compacted:
            # kube-apiserver also forgets its history when it restarts.
            if self.api is Etcd and now() - self.heard < MIN_HISTORY_SECONDS and not restore_since(self.heard):
                violation(f"the watch can't resume after the recent revision {self.revision}")
            self.revision = None


class Waiter(Client):
    """Waits for single changes. These APIs promise no complete stream of events."""

    def __init__(self, api):
        super().__init__(api, "watch")

    def work(self, connection):
        while not connection.has_old_certificate():
            began = now()
            if connection.await_change(0):
                self.succeed(began)


class Lock:
    """What the contenders for one lock believe."""

    def __init__(self):
        self.mutex = threading.Lock()
        self.token, self.since, self.until = 0, 0, 0

    def enter(self, token, since, until):
        """Returns False if the grant came so late that the session may have ended."""
        with self.mutex:
            moment = now()
            if moment >= until:
                return False
            if moment < self.until and not restore_since(min(since, self.since)):
                violation(f"two holders, with the tokens {self.token} and {token}")
            if token <= self.token and not restore_since(since):
                violation(f"the fencing token {token} follows {self.token}")
            self.token, self.since, self.until = max(token, self.token), since, until
            return True

    def leave(self, token):
        with self.mutex:
            if self.token == token:
                self.until = 0


class Contender(Client):
    """Takes a lock with a new connection and a new session. Now and then it lets the session expire."""

    def __init__(self, api, lock, number):
        super().__init__(api, f"lock {number}")
        self.lock = lock

    def work(self, connection):
        began = now()
        connection.open_session()
        while not (token := connection.lock()) and now() < began + TIMEOUT:
            time.sleep(0.25)
        if token and self.lock.enter(token, began, began + connection.trust):
            self.succeed(began)
            if self.progress["done"] % 20 == 0:
                time.sleep(max(0, began + connection.trust - now()))
                return
            time.sleep(0.5)
            self.lock.leave(token)
        connection.close_session()
        time.sleep(0.5)


class Patroni:
    """Connections to both PostgreSQL servers."""

    def __init__(self, _member):
        self.servers = {}

    def ask(self, host, statement):
        if host not in self.servers:
            self.servers[host] = psycopg2.connect(host=host, user="postgres", connect_timeout=TIMEOUT)
            self.servers[host].autocommit = True
        with self.servers[host].cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchone()[0]

    def close(self):
        for server in self.servers.values():
            server.close()


class PrimaryCheck(Client):
    def work(self, connection):
        while True:
            began = now()

            # A primary can't become a replica without closing its connections, so a was one while b answered.
            a, b, a_again = (connection.ask(host, "select not pg_is_in_recovery()") for host in "aba")
            if a and b and a_again:
                violation("both servers are primaries")
                time.sleep(10)
            elif a != b:
                connection.ask("a" if a else "b", "update t set n = n + 1 returning n")
                self.succeed(began)
            time.sleep(0.25)


def main():
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    clients = [Writer(Kubernetes, 0.25), Watcher(Kubernetes), Watcher(Etcd), Waiter(Consul), Waiter(ZooKeeper)]
    clients.append(PrimaryCheck(Patroni, "roles"))
    for api in (Etcd, Consul, ZooKeeper):
        lock = Lock()
        clients += [Writer(api, 0.1), Contender(api, lock, 1), Contender(api, lock, 2)]
    for client in clients:
        client.start()

    while True:
        with open(f"{LOGS}/progress.part", "w") as file:
            json.dump({client.name: client.progress for client in clients}, file)
        os.replace(f"{LOGS}/progress.part", f"{LOGS}/progress.json")
        time.sleep(0.5)


main()
