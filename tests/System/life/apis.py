"""Connections to the three APIs and to Kubernetes, with the same methods. Paths are relative to the run's directory.

read(key) returns a text and its version, or None twice. write(key, text, version) is a compare-and-set that returns
its revision, or None if the version differs. lock() returns a fencing token, or None while another session has it.
"""

import base64
import http.client
import json
import os
import ssl
import time
import uuid

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, KazooException, NodeExistsError, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

MEMBERS = ["m1", "m2", "m3"]
TIMEOUT = 5
SESSION_SECONDS = 10


class Refused(Exception):
    """The server has answered with an error."""


class Compacted(Exception):
    """A watch can't resume, because its revision is gone."""


# After one of these, the outcome of a request is unknown.
FAILURES = (Refused, OSError, http.client.HTTPException, json.JSONDecodeError, KazooException, KazooTimeoutError)


def now():
    """Returns the clock of /proc/uptime, which the scenario uses for its events."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def encode(text):
    return base64.b64encode(text.encode()).decode()


def decode(text):
    return base64.b64decode(text).decode()


class Connection:
    def __init__(self):
        self.issued = os.stat("tls/app.crt").st_mtime

    def has_old_certificate(self):
        return self.issued != os.stat("tls/app.crt").st_mtime


class Https(Connection):
    def __init__(self, host, port, ca="tls/ca.crt", identity="tls/app"):
        super().__init__()
        tls = ssl.create_default_context(cafile=ca)
        tls.load_cert_chain(f"{identity}.crt", f"{identity}.key")
        self.http = http.client.HTTPSConnection(host, port, timeout=TIMEOUT, context=tls)
        self.headers = {"Content-Type": "application/json"}

    def send(self, method, path, body=None, expected=()):
        self.http.request(method, path, None if body is None else json.dumps(body).encode(), self.headers)
        response = self.http.getresponse()
        if response.status >= 300 and response.status not in expected:
            raise Refused(response.status, path, response.read()[:200])
        return response

    def call(self, method, path, body=None, absent=None):
        """Returns the reply, or None if its status is the one given as absent."""
        response = self.send(method, path, body, [absent])
        text = response.read()
        return None if response.status == absent else json.loads(text)

    def close(self):
        self.http.close()


class Etcd(Https):
    """Uses the JSON gateway. kube-apiserver and paxosctl cover gRPC."""

    trust = SESSION_SECONDS
    token = None

    def __init__(self, member):
        super().__init__(member, 2379)

    def send(self, *arguments):
        try:
            if Etcd.token is None:
                self.headers.pop("Authorization", None)
                reply = super().send("POST", "/v3/auth/authenticate", {"name": "app", "password": "secret"})
                Etcd.token = json.load(reply)["token"]
            self.headers["Authorization"] = Etcd.token or ""
            return super().send(*arguments)
        except Refused as error:
            if error.args[0] == 401:
                Etcd.token = None
            raise

    def post(self, path, **body):
        return self.call("POST", f"/v3/{path}", body)

    def read(self, key):
        found = self.post("kv/range", key=encode(f"/life/ring/{key}")).get("kvs")
        return (decode(found[0]["value"]), found[0]["mod_revision"]) if found else (None, None)

    def write(self, key, text, version):
        # Large values make the members fill value files, take snapshots and clean up every few minutes.
        put = {"key": encode(f"/life/ring/{key}"), "value": encode(f"{text} {uuid.uuid4().hex * 512}")}
        compare = {"key": put["key"], "target": "MOD", "mod_revision": version or 0}
        reply = self.post("kv/txn", compare=[compare], success=[{"request_put": put}])
        return int(reply["header"]["revision"]) if reply.get("succeeded") else None

    def list(self):
        reply = self.post("kv/range", key=encode("/life/ring/"), range_end=encode("/life/ring0"))
        return int(reply["header"]["revision"]), {kv["key"]: decode(kv["value"]) for kv in reply.get("kvs", [])}

    def watch(self, after):
        create = {"key": encode("/life/ring/"), "range_end": encode("/life/ring0"), "start_revision": after + 1}
        for line in self.send("POST", "/v3/watch", {"create_request": create}):
            result = json.loads(line).get("result")
            if result and result.get("compact_revision"):
                raise Compacted
            if not result or result.get("canceled"):
                Etcd.token = None if b"auth token" in line else Etcd.token
                raise Refused(line[:200])
            for event in result.get("events", []):
                yield int(event["kv"]["mod_revision"]), event["kv"]["key"], decode(event["kv"]["value"])

    def open_session(self):
        self.lease = self.post("lease/grant", TTL=SESSION_SECONDS)["ID"]

    def lock(self):
        try:
            return int(self.post("lock/lock", name=encode("/life/lock"), lease=self.lease)["header"]["revision"])
        except TimeoutError:
            self.close()
            return None

    def close_session(self):
        self.call("POST", "/v3/lease/revoke", {"ID": self.lease}, absent=404)


class Consul(Https):
    trust = SESSION_SECONDS

    def __init__(self, member):
        super().__init__(member, 8500)
        with open("consul.token") as file:
            self.headers["X-Consul-Token"] = file.read().strip()

    def change(self, **operation):
        reply = self.call("PUT", "/v1/txn", [{"KV": operation}], absent=409)
        return reply and reply["Results"][0]["KV"]["ModifyIndex"]

    def read(self, key, query=""):
        found = self.call("GET", f"/v1/kv/life/ring/{key}?consistent{query}", absent=404)
        return (decode(found[0]["Value"]), found[0]["ModifyIndex"]) if found else (None, None)

    def write(self, key, text, version):
        return self.change(Verb="cas", Key=f"life/ring/{key}", Value=encode(text), Index=version or 0)

    def await_change(self, key):
        """Returns whether a blocking query has reported a change. One that misses it runs into the timeout."""
        self.http.timeout = 3 * TIMEOUT
        index = self.read(key)[1] or 1
        return self.read(key, f"&index={index}&wait=1m")[1] != index

    def open_session(self):
        session = {"TTL": f"{SESSION_SECONDS}s", "Behavior": "delete", "LockDelay": "1ms"}
        self.session = self.call("PUT", "/v1/session/create", session)["ID"]
        self.change(Verb="lock", Key=f"life/sessions/{self.session}", Session=self.session)

    def lock(self):
        return self.change(Verb="lock", Key="life/lock", Session=self.session)

    def close_session(self):
        self.call("PUT", f"/v1/session/destroy/{self.session}")


class ZooKeeper(Connection):
    # A client gives up its session after this much silence.
    trust = SESSION_SECONDS * 2 / 3

    def __init__(self, member):
        super().__init__()
        hosts = ",".join(f"{host}:2181" for host in sorted(MEMBERS, key=lambda host: host != member))
        tls = {"use_ssl": True, "ca": "tls/ca.crt", "certfile": "tls/app.crt", "keyfile": "tls/app.key"}
        self.client = KazooClient(hosts, SESSION_SECONDS, randomize_hosts=False, **tls)
        self.client.start(TIMEOUT)

    def create(self, path, data=b"", **kind):
        reply = self.client.create_async(path, data, makepath=True, include_data=True, **kind)
        try:
            return reply.get(timeout=TIMEOUT)[1].czxid
        except NodeExistsError:
            return None

    def read(self, key, watch=None):
        self.client.sync_async("/").get(timeout=TIMEOUT)
        try:
            data, stat = self.client.get_async(f"/life/ring/{key}", watch).get(timeout=TIMEOUT)
            return data.decode(), stat.version
        except NoNodeError:
            return None, None

    def write(self, key, text, version):
        if version is None:
            return self.create(f"/life/ring/{key}", text.encode())
        try:
            return self.client.set_async(f"/life/ring/{key}", text.encode(), version).get(timeout=TIMEOUT).mzxid
        except BadVersionError:
            return None

    def await_change(self, key):
        """Returns whether a watch has reported a change."""
        event = self.client.handler.async_result()
        self.read(key, lambda fired: event.set(fired))
        return event.get(timeout=3 * TIMEOUT).type == "CHANGED"

    def open_session(self):
        self.create("/life/sessions/s", ephemeral=True, sequence=True)

    def lock(self):
        return self.create("/life/lock", ephemeral=True)

    def close_session(self):
        self.client.stop()

    def close(self):
        self.client.stop()
        self.client.close()


class Kubernetes(Https):
    path = "/api/v1/namespaces/life/configmaps"

    def __init__(self, _member):
        super().__init__("10.0.0.11", 6443, "pki/ca.crt", "pki/admin")

    def read(self, key):
        found = self.call("GET", f"{self.path}/k{key}", absent=404)
        return (found["data"]["text"], found["metadata"]["resourceVersion"]) if found else (None, None)

    def write(self, key, text, version):
        body = {"metadata": {"name": f"k{key}", "resourceVersion": version}, "data": {"text": text}}
        method, path = ("PUT", f"{self.path}/k{key}") if version else ("POST", self.path)
        reply = self.call(method, path, body, absent=409)
        return reply and int(reply["metadata"]["resourceVersion"])

    def list(self):
        reply = self.call("GET", self.path)
        texts = {item["metadata"]["name"]: item["data"]["text"] for item in reply["items"]}
        return int(reply["metadata"]["resourceVersion"]), texts

    def watch(self, after):
        for line in self.send("GET", f"{self.path}?watch=1&resourceVersion={after}"):
            event = json.loads(line)
            item = event["object"]
            if event["type"] == "ERROR":
                raise Compacted if item["code"] == 410 else Refused(item["message"])
            yield int(item["metadata"]["resourceVersion"]), item["metadata"]["name"], item["data"]["text"]
