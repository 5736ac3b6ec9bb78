"""Calls every public method of kazoo's client and checks the results. Usage: kazoo-api.py HOSTS [DIRECTORY with ca.crt, client.crt, client.key]"""
import inspect
import queue
import sys
import unittest

from kazoo import exceptions as errors
from kazoo.client import KazooClient, TransactionRequest
from kazoo.security import CREATOR_ALL_ACL, OPEN_ACL_UNSAFE, make_digest_acl

HOSTS = sys.argv[1]
TLS = {} if len(sys.argv) < 3 else dict(use_ssl=True, ca=f"{sys.argv[2]}/ca.crt", certfile=f"{sys.argv[2]}/client.crt", keyfile=f"{sys.argv[2]}/client.key")
# Less than the time between pings, because a ping's reply would push out a reply that is stuck.
PATIENCE = 10
equal, raises = unittest.TestCase().assertEqual, unittest.TestCase().assertRaises
methods, called = set(), set()


def track(owner, name, method):
    methods.add(method)
    setattr(owner, name, lambda *args, **kwargs: called.add(method) or method(*args, **kwargs))


def connect(root=""):
    client = KazooClient(HOSTS + root, timeout=40, randomize_hosts=False, **TLS)
    client.start(60)
    return client


def pipeline(zk):
    zk.create("/many")
    results = [zk.create_async("/many/", sequence=True) for _ in range(300)]
    equal([f"/many/{i:010}" for i in range(300)], [result.get(timeout=PATIENCE) for result in results])


def znodes(zk):
    equal("/a/b", zk.create("/a/b", b"one", makepath=True))
    path, stat = zk.create("/a/s-", None, ephemeral=True, sequence=True, include_data=True)
    equal(("/a/s-0000000001", zk.client_id[0]), (path, stat.ephemeralOwner))
    equal((None, stat), zk.get(path))
    equal(1, zk.set("/a/b", b"x" * 1_000_000, version=0).version)
    equal(b"x" * 1_000_000, zk.get("/a/b")[0])
    names, parent = zk.get_children("/a", include_data=True)
    equal((["b", "s-0000000001"], 2, stat.czxid), (sorted(names), parent.cversion, parent.pzxid))
    raises(errors.NodeExistsError, zk.create, "/a")
    raises(errors.NoChildrenForEphemeralsError, zk.create, path + "/child")
    raises(errors.BadVersionError, zk.set, "/a/b", b"", version=0)
    raises(errors.NotEmptyError, zk.delete, "/a")
    zk.delete("/a", recursive=True)
    raises(errors.NoNodeError, zk.get, "/a")
    equal("/a", zk.sync("/a"))


def transactions(zk):
    with zk.transaction() as good:
        good.create("/t")
        good.set_data("/t", b"set")
        good.check("/t", 1)
    bad = zk.transaction()
    bad.delete("/t")
    bad.check("/t", 1)
    bad.create("/u")
    equal([errors.RolledBackError, errors.NoNodeError, errors.RuntimeInconsistency], [type(result) for result in bad.commit()])
    equal(b"set", zk.get("/t")[0])


def watches(zk):
    events = queue.Queue()
    equal(None, zk.exists("/w", events.put))
    zk.get_children("/", events.put)
    zk.create_async("/w").get(timeout=PATIENCE)
    zk.get("/w", events.put)
    zk.set("/w", b"")
    zk.exists("/w", events.put)
    zk.delete("/w")
    for kind, path in ("CREATED", "/w"), ("CHILD", "/"), ("CHANGED", "/w"), ("DELETED", "/w"):
        equal((kind, "CONNECTED", path), tuple(events.get(timeout=PATIENCE)))


def acls(zk):
    ann = make_digest_acl("ann", "secret", all=True)
    zk.create("/ann", b"hers", acl=[ann])
    raises(errors.NoAuthError, zk.get, "/ann")
    zk.add_auth("digest", "ann:secret")
    equal([ann], zk.get_acls("/ann")[0])
    equal(1, zk.set_acls("/ann", CREATOR_ALL_ACL, version=0).aversion)
    assert ann in zk.get_acls("/ann")[0]
    zk.set_acls("/ann", OPEN_ACL_UNSAFE)


def server(zk):
    equal("imok", zk.command(b"ruok"))
    assert zk.server_version() >= (3, 8)
    session = zk.client_id
    raises(errors.UnimplementedError, zk.reconfig, joining=None, leaving="3", new_members=None)
    assert zk.exists("/") and zk.client_id == session


def sessions(zk):
    states, former = [], zk.client_id
    zk.create("/mine", ephemeral=True)
    zk.add_listener(states.append)
    zk.set_hosts(HOSTS.split(",")[-1] + "/kazoo")
    zk.restart()
    zk.sync("/")
    zk.remove_listener(states.append)
    equal((["LOST", "CONNECTED"], None), (states, zk.exists("/mine")))
    assert zk.client_id != former


def main():
    for owner in KazooClient, TransactionRequest:
        for name, method in inspect.getmembers(owner, inspect.isfunction):
            if not name.startswith("_"):
                track(owner, name, method)
    zk = connect("/kazoo")
    zk.ensure_path("/")
    for step in pipeline, znodes, transactions, watches, acls, server, sessions:
        step(zk)
    zk.stop()
    zk.close()
    equal(methods, called)
    print(f"kazoo: all {len(called)} methods work")


main()
