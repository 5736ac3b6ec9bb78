"""Runs members of any release as processes on loopback."""
import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time

POSTGRES = pathlib.Path("/usr/lib/postgresql/15/bin")
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("PAXOSSTORE_", "PAXOSCTL_", "ETCD")) and "proxy" not in name.lower()
}
PASSWORD = "secret"
_ports = set()


class Refused(Exception):
    """A member has answered with an error."""

    def __init__(self, status, text):
        super().__init__(f"status {status}: {text}")
        self.status = status


def run(*command, **options):
    environment = {**ENVIRONMENT, "PAXOSCTL_NEW_PASSWORD": PASSWORD}
    result = subprocess.run(
        [str(part) for part in command], input="", capture_output=True, text=True, env=environment, **options
    )
    if result.returncode:
        raise AssertionError(f"{command} has failed: {result.stdout}{result.stderr}")
    return result.stdout


def until(what, holds, seconds=120, pause=0.2):
    end = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > end:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(pause)


def free_port():
    """Returns a port below the range of outgoing connections, which could take it while its member restarts."""
    for port in range(20000, 30000):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            if port not in _ports:
                _ports.add(port)
                return port
    raise AssertionError("no port is free")


def request(port, method, path, body=None, headers=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers or {})
        response = connection.getresponse()
        text = response.read().decode()
    if response.status >= 300:
        raise Refused(response.status, f"{method} {path}: {text}")
    return text


@contextlib.contextmanager
def postgres():
    """Runs a PostgreSQL that listens only on a socket in its folder, and yields the options for it."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="pxpg-"))
    user = {"user": "nobody", "cwd": folder} if os.geteuid() == 0 else {}
    if user:
        shutil.chown(folder, "nobody")
    control = [POSTGRES / "pg_ctl", "-D", folder / "data", "-l", folder / "log"]
    run(POSTGRES / "initdb", "-D", folder / "data", "-U", "postgres", "-A", "trust", "--no-sync", **user)
    run(*control, "-o", f"-k {folder} -c listen_addresses=", "start", **user)
    try:
        yield {"storage-connection": f"Host={folder};Database=postgres;Username=postgres"}
    finally:
        run(*control, "-m", "immediate", "stop", **user)
        shutil.rmtree(folder)


class Member:
    def __init__(self, folder, name):
        self.name = name
        self.directory = folder / name
        self.log = folder / f"{name}.log"
        self.config = folder / f"{name}.conf"
        self.etcd, self.peer, self.consul, self.zookeeper = (free_port() for _ in range(4))
        self.process = None

    def configure(self, members, storage):
        options = {
            "name": self.name,
            "data-dir": self.directory,
            "listen-client-urls": f"http://127.0.0.1:{self.etcd}",
            "listen-peer-urls": f"http://127.0.0.1:{self.peer}",
            "initial-cluster": ",".join(f"{member.name}=http://127.0.0.1:{member.peer}" for member in members),
            "consul-listen-urls": f"http://127.0.0.1:{self.consul}",
            "consul-dns-port": 0,
            "zookeeper-listen-urls": f"tcp://127.0.0.1:{self.zookeeper}",
            "auth-token-ttl": 3600,
            "bcrypt-cost": 4,
            **{key: value.format(directory=self.directory) for key, value in storage.items()},
        }
        self.config.write_text("".join(f'paxosstore.{key} = "{value}"\n' for key, value in options.items()))

    def start(self, release, *flags):
        self.run(release.server, "--config-file", self.config, *flags)

    def run(self, *command):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=ENVIRONMENT)

    def stop(self, how=signal.SIGTERM):
        if self.process and self.process.poll() is None:
            self.process.send_signal(how)
            self.process.wait(60)

    def is_ready(self):
        assert self.process.poll() is None, f"{self.name} has stopped: {self.log.read_text()[-2000:]}"
        with contextlib.suppress(OSError, Refused):
            return request(self.etcd, "GET", "/readyz")

    def await_ready(self):
        until(f"{self.name} is ready", self.is_ready)

    def hash_files(self):
        files = (path for path in self.directory.rglob("*") if path.is_file())
        return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


class Cluster:
    def __init__(self, folder, size, storage):
        folder.mkdir()
        self.members = [Member(folder, f"m{number + 1}") for number in range(size)]
        for member in self.members:
            member.configure(self.members, storage)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop(signal.SIGKILL)

    def start(self, release):
        for member in self.members:
            member.start(release)
        for member in self.members:
            member.await_ready()

    def stop(self, how=signal.SIGTERM):
        for member in self.members:
            member.stop(how)

    def ctl(self, release, *arguments, as_root=True):
        user = ["--user", f"root:{PASSWORD}"] if as_root else []
        return run(release.ctl, "--endpoints", f"127.0.0.1:{self.members[0].etcd}", "--timeout", 60, *user, *arguments)
