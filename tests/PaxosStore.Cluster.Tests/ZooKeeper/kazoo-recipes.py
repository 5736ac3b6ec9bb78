"""Runs kazoo's recipes on one client for each node, and kills the leader meanwhile. Usage: kazoo-recipes.py HOSTS_WITH_THE_LEADER_FIRST LEADERS_PID"""
import collections
import os
import signal
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss

HOSTS, LEADER = sys.argv[1].split(","), os.pidfd_open(int(sys.argv[2]))
ROUNDS = 5
stop, barrier_removed = threading.Event(), threading.Event()
rounds, states = collections.Counter(), []
inside = {"/locked": threading.Lock(), "/elected": threading.Lock()}
counted, put, maybe_put, taken, entered = [], [], [], [], []


def connect(me):
    retry = dict(max_tries=-1, delay=0.01, max_delay=0.2)
    zk = KazooClient(",".join(HOSTS[me:] + HOSTS[:me]) + "/recipes", timeout=40, randomize_hosts=False, connection_retry=retry, command_retry=retry)
    zk.start(60)
    zk.add_listener(states.append)
    return zk


def add_alone(zk, path):
    """The write names no version, so a second owner or a stale read loses an increment."""
    assert inside[path].acquire(blocking=False), f"{path} has two owners"
    zk.retry(zk.set, path, b"%d" % (int(zk.retry(zk.get, path)[0]) + 1))
    inside[path].release()


def lock(zk, _):
    with zk.Lock("/lock"):
        add_alone(zk, "/locked")


def election(zk, _):
    zk.Election("/election").run(add_alone, zk, "/elected")


def counter(zk, _):
    counted.append((zk.Counter("/counter") + 1).post_value)
    # The recipe is not fair: without a break the fastest client wins every race.
    time.sleep(0.03)


def queue(zk, me):
    entries, item = zk.Queue("/queue"), b"%d-%d" % (me, rounds[queue, me])
    try:
        entries.put(item)
        put.append(item)
    except ConnectionLoss:
        maybe_put.append(item)
    if got := zk.retry(entries.get):
        taken.append(got)


def party(zk, me):
    guest = zk.Party("/party", f"guest{me}")
    guest.join()
    assert {"host0", "host1", "host2", f"guest{me}"} <= set(guest)
    guest.leave()
    assert f"guest{me}" not in set(guest)


def barrier(zk):
    # kazoo forgets its watches with the connection, so a waiter must ask again.
    while not zk.retry(zk.Barrier("/barrier").wait, 1):
        pass
    assert barrier_removed.is_set(), "a client passed the barrier early"
    entered.append(zk)
    double = zk.DoubleBarrier("/double", len(HOSTS))
    double.enter()
    assert double.participating and len(entered) == len(HOSTS), "a client passed the double barrier early"


def repeat(recipe, zk, me):
    while not stop.is_set():
        recipe(zk, me)
        rounds[recipe, me] += 1


def wait_for_progress():
    before, deadline = dict(rounds), time.monotonic() + 60
    while slow := [worker for worker in before if rounds[worker] < before[worker] + ROUNDS]:
        assert time.monotonic() < deadline, f"no progress: {slow}"
        time.sleep(0.01)


def judge(zk):
    """A lost connection hides the outcome of one request of each recipe: kazoo may then count once more, or drop the entry that it has taken."""
    zk.sync("/")
    breaks = states.count("SUSPENDED")
    assert breaks > 0 and "LOST" not in states, states
    for recipe, path in (lock, "/locked"), (election, "/elected"):
        assert int(zk.get(path)[0]) == sum(rounds[recipe, me] for me in range(len(HOSTS))), f"{path} lost an increment"
    assert len(set(counted)) == len(counted) <= zk.Counter("/counter").value <= len(counted) + breaks, counted
    taken.extend(iter(zk.Queue("/queue").get, None))
    assert len(set(taken)) == len(taken) and set(taken) <= set(put + maybe_put) and len(set(put) - set(taken)) <= breaks, (put, maybe_put, taken)
    assert sorted(zk.Party("/party")) == ["host0", "host1", "host2"]
    print(f"kazoo: {sum(rounds.values())} rounds of recipes, {breaks} lost connection(s), no lost session")


def fail(thread):
    traceback.print_exception(thread.exc_value)
    os._exit(1)


def main():
    threading.excepthook = fail
    clients, threads = [connect(me) for me in range(len(HOSTS))], []
    for path in inside:
        clients[0].create(path, b"0", makepath=True)
    clients[0].Barrier("/barrier").create()
    for me, zk in enumerate(clients):
        zk.Party("/party", f"host{me}").join()
        threads.append(threading.Thread(target=barrier, args=[zk], daemon=True))
        for recipe in lock, election, counter, queue, party:
            rounds[recipe, me] = 0
            threads.append(threading.Thread(target=repeat, args=[recipe, zk, me], daemon=True))
    for thread in threads:
        thread.start()
    wait_for_progress()
    signal.pidfd_send_signal(LEADER, signal.SIGKILL)
    wait_for_progress()
    stop.set()
    barrier_removed.set()
    clients[0].Barrier("/barrier").remove()
    for thread in threads:
        thread.join()
    judge(clients[0])


main()
