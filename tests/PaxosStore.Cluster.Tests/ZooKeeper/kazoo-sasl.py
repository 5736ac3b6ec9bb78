"""Prints what each SASL user gets when reading /secured. Usage: kazoo-sasl.py HOST:PORT"""
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError

for user, password in [("kafka", "secret"), ("bob", "bob"), ("super", "super"), ("kafka", "wrong"), ("nobody", "x")]:
    options = {"mechanism": "DIGEST-MD5", "username": user, "password": password}
    client = KazooClient(sys.argv[1], timeout=30, sasl_options=options)
    client.start_async()
    connection = client._connection._connection_routine

    # kazoo reports the connection before it authenticates. A failure ends its thread.
    while connection.is_alive() and not (getattr(client, "sasl_cli", None) and client.sasl_cli.complete):
        time.sleep(0.01)
    try:
        outcome = client.get("/secured")[0].decode() if client.connected else "refused"
    except NoAuthError:
        outcome = "NoAuth"
    print(user, outcome)
    client.stop()
