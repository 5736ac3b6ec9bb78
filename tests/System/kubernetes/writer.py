"""Writes through the chart's service until SIGTERM, and then checks that every acknowledged write is there.

Usage: writer.py ADDRESS HOST-NAME CA-FILE PASSWORD MAX-GAP-SECONDS

Creates the file "writing" after its first write. Each request has a new connection, so the service picks a pod each time.
"""

import base64
import http.client
import json
import pathlib
import signal
import socket
import ssl
import sys
import time

address, host_name, ca_file, password, max_gap = sys.argv[1:]
tls = ssl.create_default_context(cafile=ca_file)
token = None
stopping = False


def post(path, body, headers):
    connection = http.client.HTTPConnection(host_name, 2379)
    try:
        connection.sock = tls.wrap_socket(socket.create_connection((address, 2379), 2), server_hostname=host_name)
        connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, json.load(response)
    finally:
        connection.close()


def call(path, body):
    """Returns the answer, or None after a failure."""
    global token
    try:
        token = token or post("auth/authenticate", {"name": "root", "password": password}, {})[1].get("token")
        status, answer = post(path, body, {"Authorization": token or ""})
    except (OSError, ValueError, http.client.HTTPException) as error:
        status, answer = None, error
    if status == 200:
        return answer
    if status == 401:
        token = None
    print(time.strftime("%T"), "writer:", status, answer, file=sys.stderr)
    return None


def encode(text):
    return base64.b64encode(text.encode()).decode()


def stop(*_):
    global stopping
    stopping = True


def main():
    signal.signal(signal.SIGTERM, stop)
    prefix = f"/writer/{time.time_ns()}/"
    acknowledged = set()
    attempts = gap = 0
    last = time.monotonic()
    end = last + 900

    # The last gap counts only once a write has ended it.
    succeeded = False
    while not (stopping and (succeeded or time.monotonic() - last > float(max_gap))) and time.monotonic() < end:
        attempts += 1
        key = encode(f"{prefix}{attempts}")
        succeeded = call("kv/put", {"key": key, "value": key}) is not None
        gap = max(gap, time.monotonic() - last)
        if succeeded:
            last = time.monotonic()
            acknowledged.add(key)
            pathlib.Path("writing").touch()
        time.sleep(0.1)

    answers = (call("kv/range", {"key": encode(prefix), "range_end": encode(f"{prefix}~")}) for _ in range(10))
    answer = next(filter(None, answers), {})
    lost = acknowledged - {pair["key"] for pair in answer.get("kvs", []) if pair["value"] == pair["key"]}
    print(f"{len(acknowledged)} of {attempts} writes acknowledged, {len(lost)} lost, longest gap {gap:.1f} s")
    return 1 if lost or not acknowledged or gap > float(max_gap) else 0


if __name__ == "__main__":
    sys.exit(main())
