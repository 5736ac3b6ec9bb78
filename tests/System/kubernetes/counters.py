"""Adds to the counters of samples/Tally until SIGTERM, and then looks for every acknowledged event in the journal.

Usage: counters.py ADDRESS MAX-GAP-SECONDS

Creates the file "writing" once each counter has answered. Each request has a new connection, so the service picks a pod
each time.
"""

import concurrent.futures
import http.client
import itertools
import json
import pathlib
import signal
import subprocess
import sys
import threading
import time

address, max_gap = sys.argv[1], float(sys.argv[2])
names = [f"{time.time_ns()}-{number}" for number in range(12)]
stopping = threading.Event()
answering = set()


def add(name, amount):
    """Returns the new total, or None after a failure. A message that a handover drops costs the timeout."""
    connection = http.client.HTTPConnection(address, timeout=1)
    try:
        connection.request("POST", f"/counters/{name}?add={amount}")
        response = connection.getresponse()
        if response.status == 200:
            return json.load(response)["total"]
        failure = response.status
    except (OSError, ValueError, http.client.HTTPException) as error:
        failure = error
    finally:
        connection.close()
    print(time.strftime("%T"), name, failure, file=sys.stderr)
    return None


def write(name):
    """Each attempt adds another amount. Returns the total that each has got or None, and the longest silence."""
    totals = {}
    gap = 0
    last = time.monotonic()
    for amount in itertools.count(1):
        total = totals[amount] = add(name, amount)
        if name in answering:
            gap = max(gap, time.monotonic() - last)
        if total is not None:
            last = time.monotonic()
            answering.add(name)
            if len(answering) == len(names):
                pathlib.Path("writing").touch()

        # The last gap counts only once an answer has ended it.
        if stopping.is_set() and (total is not None or time.monotonic() - last > max_gap):
            return totals, gap
        time.sleep(0.4)


def count_lost(name, totals):
    """An event that is missing or stored twice also changes the totals of the later ones."""
    command = f"kubectl exec tally-0 -- paxosctl akka --events counters/{name} --limit 100000 --write-out json"
    events = json.loads(subprocess.check_output(command.split()))
    amounts = [json.loads(event["event"])["Amount"] for event in events]
    stored = dict(zip(amounts, itertools.accumulate(amounts)))
    return sum(total is not None and stored.get(amount) != total for amount, total in totals.items())


def main():
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        totals, gaps = zip(*pool.map(write, names))

    answers = [total is not None for counter in totals for total in counter.values()]
    lost = sum(map(count_lost, names, totals))
    print(f"{sum(answers)} of {len(answers)} events acknowledged, {lost} lost, longest gap {max(gaps):.1f} s")
    return 1 if lost or max(gaps) > max_gap else 0


if __name__ == "__main__":
    sys.exit(main())
