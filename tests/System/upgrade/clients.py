"""The clients of all three APIs. They get their credentials from the old release, and never sign in anew."""
import base64
import contextlib
import http.client
import itertools
import json
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, NoAuthError, OperationTimeoutError
from kazoo.retry import KazooRetry

from members import PASSWORD, Refused, request, until

# A value of this size lies in a value file.
LARGE = "v" * 2000


def encode(text):
    return base64.b64encode(text.encode()).decode()


def basic(user):
    return {"Authorization": "Basic " + encode(f"{user}:{PASSWORD}")}


def connect(members, user=None):
    client = KazooClient(
        ",".join(f"127.0.0.1:{member.zookeeper}" for member in members),
        timeout=40,
        auth_data=[("digest", f"{user}:{PASSWORD}")] if user else None,
        connection_retry=KazooRetry(max_tries=-1, max_delay=1),
    )
    client.start(60)
    return client


def disconnect(client):
    client.stop()
    client.close()


def is_denied(attempt):
    try:
        attempt()
    except NoAuthError:
        return True
    except Refused as refusal:
        if refusal.status in (401, 403):
            return True
        raise
    return False


class Clients:
    """Enables users, closes one of Consul's and ZooKeeper's APIs, and leaves the other open."""

    def __init__(self, cluster, release, closed, closes_all):
        """closes_all says whether the release's 'auth enable' closes all APIs, and not only etcd's."""
        self.members = cluster.members
        self.closed = closed
        self.written = {"etcd": [], "consul": [], "zookeeper": []}
        self.leases, self.sessions = [], []
        self.faults = []
        self._numbers = itertools.count()
        first = self.members[0]
        cluster.ctl(release, "user", "add", "root", as_root=False)
        kept_open = ["--keep-open", "consul" if closed == "zookeeper" else "zookeeper"] if closes_all else []
        cluster.ctl(release, "auth", "enable", "--allow-lockout", *kept_open, as_root=False)
        cluster.ctl(release, "auth", "enable", "--api", closed, "--allow-lockout")
        cluster.ctl(release, "app", "add", "shop", "shop/", "10MiB")
        cluster.ctl(release, "app", "add", "jobs", "/jobs", "10MiB", "--api", "zookeeper")
        signed_in = request(first.etcd, "POST", "/v3/auth/authenticate", {"name": "shop", "password": PASSWORD})
        self.token = {"Authorization": json.loads(signed_in)["token"]}
        self.consul_token = self._create_consul_token() if closed == "consul" else {}
        self.zookeeper = connect(self.members, "jobs" if closed == "zookeeper" else None)
        self.znodes = "/jobs" if closed == "zookeeper" else "/open"
        self.zookeeper.ensure_path(self.znodes)
        self.zookeeper.create(f"{self.znodes}/owner", ephemeral=True)
        self.session_id = self.zookeeper.client_id[0]

    def close(self):
        disconnect(self.zookeeper)

    def _create_consul_token(self):
        port = self.members[0].consul
        bootstrapped = json.loads(request(port, "PUT", "/v1/acl/bootstrap", headers=basic("root")))
        admin = {"X-Consul-Token": bootstrapped["SecretID"]}
        rules = " ".join(f'{kind}_prefix "" {{ policy = "write" }}' for kind in ("key", "service", "session", "node"))
        # Version 0.1 stores both levels, although only the last counts.
        rules += ' acl = "write" acl = "read"'
        request(port, "PUT", "/v1/acl/policy", {"Name": "web", "Rules": rules}, admin)
        token = json.loads(request(port, "PUT", "/v1/acl/token", {"Policies": [{"Name": "web"}]}, admin))
        return {"X-Consul-Token": token["SecretID"]}

    def _etcd(self, member, path, body):
        return json.loads(request(member.etcd, "POST", f"/v3/{path}", body, self.token))

    def _consul(self, member, method, path, body=None):
        return request(member.consul, method, f"/v1/{path}", body, self.consul_token)

    def add_data(self):
        """Adds a lease, a session with a lock and a service with a check, and some keys on each API."""
        member, name = self.members[0], f"item{len(self.leases)}"
        lease = self._etcd(member, "lease/grant", {"TTL": 3600})["ID"]
        self._etcd(member, "kv/put", {"key": encode(f"shop/{name}"), "value": encode(name), "lease": lease})
        self.leases.append(lease)
        service = {"Name": name, "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}}
        self._consul(member, "PUT", "agent/service/register", service)
        session = json.loads(self._consul(member, "PUT", "session/create", {"TTL": "1h"}))["ID"]
        assert json.loads(self._consul(member, "PUT", f"kv/{name}?acquire={session}", name))
        self.sessions.append(session)
        for api in [*self.written] * 3:
            self._write(api, member)

    def _write(self, api, member):
        name = f"key{next(self._numbers)}"
        if api == "etcd":
            self._etcd(member, "kv/put", {"key": encode(f"shop/{name}"), "value": encode(name + LARGE)})
        elif api == "consul":
            self._consul(member, "PUT", f"kv/{name}", name + LARGE)
        else:
            self.zookeeper.create(f"{self.znodes}/{name}", (name + LARGE).encode())
        self.written[api].append(name)

    @contextlib.contextmanager
    def load(self):
        """Writes on each API. A member may be unavailable; any other error is a fault."""
        stopping = threading.Event()

        def keep_writing(api):
            for member in itertools.takewhile(lambda _: not stopping.is_set(), itertools.cycle(self.members)):
                try:
                    self._write(api, member)
                except (OSError, http.client.HTTPException, ConnectionLoss, OperationTimeoutError):
                    pass
                except Exception as error:
                    if not (isinstance(error, Refused) and error.status >= 500):
                        self.faults.append(f"{api} at {member.name}: {error!r}")
                time.sleep(0.1)

        threads = [threading.Thread(target=keep_writing, args=[api], daemon=True) for api in self.written]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stopping.set()
            for thread in threads:
                thread.join(60)

    def await_writes(self):
        before = {api: len(names) for api, names in self.written.items()}
        until("all APIs take writes", lambda: self.faults or all(len(self.written[a]) > before[a] + 5 for a in before))
        assert not self.faults, self.faults[:5]

    def check_data(self, member):
        """Reads every acknowledged write, and the services. It also works in a restored cluster."""
        every_key = {"key": encode("shop/"), "range_end": encode("shop0")}
        token = request(member.etcd, "POST", "/v3/auth/authenticate", {"name": "shop", "password": PASSWORD})
        found = request(member.etcd, "POST", "/v3/kv/range", every_key, {"Authorization": json.loads(token)["token"]})
        keys = {entry["key"]: entry["value"] for entry in json.loads(found)["kvs"]}
        for name in self.written["etcd"]:
            assert keys.get(encode(f"shop/{name}")) == encode(name + LARGE), f"etcd's API has lost {name}"
        keys = {entry["Key"]: entry["Value"] for entry in json.loads(self._consul(member, "GET", "kv/?recurse"))}
        for name in self.written["consul"]:
            assert keys.get(name) == encode(name + LARGE), f"Consul's API has lost {name}"
        for number in range(len(self.sessions)):
            assert json.loads(self._consul(member, "GET", f"health/service/item{number}?passing")), "a service is gone"
        reader = connect([member], "jobs" if self.closed == "zookeeper" else None)
        try:
            for name in self.written["zookeeper"]:
                assert reader.get(f"{self.znodes}/{name}")[0] == (name + LARGE).encode(), f"the znode {name} differs"
        finally:
            disconnect(reader)

    def check_holders(self, member):
        for number, (lease, session) in enumerate(zip(self.leases, self.sessions)):
            [entry] = self._etcd(member, "kv/range", {"key": encode(f"shop/item{number}")})["kvs"]
            assert entry["lease"] == lease and int(self._etcd(member, "lease/timetolive", {"ID": lease})["TTL"]) > 0
            assert json.loads(self._consul(member, "GET", f"kv/item{number}"))[0]["Session"] == session
            self._consul(member, "PUT", f"session/renew/{session}")
        until("ZooKeeper's client is connected", lambda: self.zookeeper.connected)
        assert self.zookeeper.retry(self.zookeeper.exists, f"{self.znodes}/owner").ephemeralOwner == self.session_id

    def check_access(self, member):
        assert is_denied(lambda: request(member.etcd, "GET", "/kv/shop/item0")), "etcd's API is open"
        assert is_denied(lambda: request(member.etcd, "GET", "/kv/other", headers=basic("shop"))), "shop reads all"
        consul_is_closed = is_denied(lambda: request(member.consul, "PUT", "/v1/kv/anonymous", "value"))
        stranger = connect([member])
        try:
            zookeeper_is_closed = is_denied(lambda: stranger.get_children("/"))
        finally:
            disconnect(stranger)
        assert (consul_is_closed, zookeeper_is_closed) == (self.closed == "consul", self.closed == "zookeeper")

    def await_narrowed_policy(self):
        def create_token():
            self._consul(self.members[0], "PUT", "acl/token", {"Description": "a right that no text grants"})

        if self.closed == "consul":
            until("the policy has only the rights of its text", lambda: is_denied(create_token))

    def check(self):
        assert not self.faults, self.faults[:5]
        for member in self.members:
            self.check_data(member)
            self.check_holders(member)
            self.check_access(member)
