"""report.py LOGS: prints the summary of a run and writes plot.svg. The exit code is 1 if there is a violation.

The clients keep the amount of data constant, so nothing may grow. A quantity's level is its median during a rest. It
has grown if its lowest level in the last third of the rests exceeds the highest one in the first third by more than its
margin. Garbage collections and snapshots make levels rise and fall; only a leak lifts all the late ones.
"""

import collections
import csv
import json
import statistics
import sys
from pathlib import Path

LOGS = Path(sys.argv[1])
COLORS = {"m1": "#0072b2", "m2": "#e69f00", "m3": "#009e73"}
MIN_SAMPLES = 5

# The limit is the early level times the factor, plus the constant. Journal and value files come in pieces of 8 MiB.
Quantity = collections.namedtuple("Quantity", "title factor constant")
QUANTITIES = {
    "memory_mib": Quantity("private memory, MiB", 1.15, 16),
    "threads": Quantity("threads", 1, 12),
    "descriptors": Quantity("descriptors without connections", 1, 8),
    "connections": Quantity("connections", 1, 16),
    "files": Quantity("files without history", 1, 8),
    "disk_mib": Quantity("disk without history, MiB", 1, 64),
    "history_bytes_per_revision": Quantity("history, bytes per revision", 2, 100),
    "history_files": Quantity("history files", 1, 4),
    "history_mib": Quantity("history, MiB", None, None),
    "keys": Quantity("keys and znodes", 1, 20),
    "data_mib": Quantity("data, MiB", 1.25, 1),
    "latency_ms": Quantity("put and read, ms", 3, 20),
}


def read_lines(name):
    return (LOGS / name).read_text().splitlines() if (LOGS / name).exists() else []


def find_rests(events):
    starts = [float(event[0]) for event in events if event[1:] == ["step", "rest"]]
    return list(zip(starts, [float(event[0]) for event in events if event[1] == "rested"]))


def levels(phases, column):
    for phase in phases:
        if values := [float(row[column]) for row in phase if row[column]]:
            yield statistics.median(values)


def allowed_history_files(rows, rests):
    """A file holds 8 MiB of history, and each start of a member begins a new one."""
    later = [row for row in rows if rests[0][0] <= float(row["time"]) <= rests[-1][1]]
    return float(later[-1]["history_mib"]) / 8 + len({row["pid"] for row in later}) - 1


def check_growth(member, rows, rests):
    """Prints the levels of one member, and yields the violations."""
    phases = [[row for row in rows if began <= float(row["time"]) <= ended] for began, ended in rests]
    if any(len(phase) < MIN_SAMPLES for phase in phases):
        yield f"{member} has too few samples in a rest; see sampler-c.log"
        return
    if member == "m1" and len({row["pid"] for phase in phases for row in phase}) > 1:
        yield "m1 has restarted between the rests, which could hide a leak"

    third = max(1, len(phases) // 3)
    print(f"\n{member:34}{'early':>9}{'late':>9}{'limit':>9}")
    for column, (title, factor, constant) in QUANTITIES.items():
        if factor is None:
            continue
        early = max(levels(phases[:third], column), default=None)
        late = min(levels(phases[-third:], column), default=None)
        if early is None or late is None:
            print(f"  {title:32}{'not measured':>27}")
            continue
        limit = early * factor + constant + (allowed_history_files(rows, rests) if column == "history_files" else 0)
        print(f"  {title:32}{early:9.1f}{late:9.1f}{limit:9.1f}")
        if late > limit:
            yield f"{member} has grown from {early:.1f} to {late:.1f}: {title}"


def find_scale(points, rests):
    """Cuts off the peaks of faults, which would flatten the rests."""
    resting = [value for moment, value in points if any(began <= moment <= ended for began, ended in rests)]
    highest = max((value for _, value in points), default=0)
    return min(highest, 2 * max(resting, default=highest)) or 1


def plot(samples, events, rests):
    width, height, left, gap = 1000, 110, 60, 45
    start = float(events[0][0])
    span = max(float(row["time"]) for rows in samples.values() for row in rows) - start

    def x(moment):
        return round(left + (float(moment) - start) / span * width, 1)

    parts = [f'<text x="{left + 40 * i}" y="16" fill="{COLORS[m]}">{m}</text>' for i, m in enumerate(COLORS)]
    parts.append(f'<text x="{left + 130}" y="16">Rests are gray. Lines mark the steps. The time is in minutes.</text>')
    for panel, (column, quantity) in enumerate(QUANTITIES.items()):
        top = gap + panel * (height + gap)
        bottom = top + height
        points = {m: [(float(row["time"]), float(row[column])) for row in samples[m] if row[column]] for m in COLORS}
        highest = find_scale([point for line in points.values() for point in line], rests)
        for began, ended in rests:
            parts.append(f'<path d="M{x(began)} {top}H{x(ended)}V{bottom}H{x(began)}" fill="#eee"/>')
        for moment, _, name in (event for event in events if event[1] == "step"):
            parts.append(f'<path d="M{x(moment)} {top}V{bottom}" stroke="#ccc"><title>{name}</title></path>')
        for member, line in points.items():
            path = " ".join(f"{x(moment)},{bottom - min(y / highest, 1) * height:.1f}" for moment, y in line)
            parts.append(f'<polyline points="{path}" fill="none" stroke="{COLORS[member]}"/>')
        for minute in range(0, int(span / 60) + 1, max(1, round(span / 720))):
            parts.append(f'<text x="{x(start + minute * 60)}" y="{bottom + 14}" text-anchor="middle">{minute}</text>')
        parts += [
            f'<path d="M{left} {top}V{bottom}h{width}" fill="none" stroke="black"/>',
            f'<text x="{left}" y="{top - 6}" font-weight="bold">{quantity.title}</text>',
            f'<text x="{left - 5}" y="{top + 8}" text-anchor="end">{highest:.4g}</text>',
            f'<text x="{left - 5}" y="{bottom}" text-anchor="end">0</text>',
        ]
    size = f'width="{left + width + 20}" height="{bottom + gap}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    (LOGS / "plot.svg").write_text("\n".join([head, f'<rect {size} fill="white"/>', *parts, "</svg>\n"]))


def main():
    violations = read_lines("violations.log")
    events = [line.split() for line in read_lines("events.log")]
    rests = find_rests(events)
    rows = [row for row in csv.DictReader(read_lines("samples.csv")) if None not in row.values()]
    samples = {member: [row for row in rows if row["member"] == member] for member in COLORS}

    if rows:
        plot(samples, events, rests)
        steps = collections.Counter(event[2] for event in events if event[1] == "step")
        print(f"{(float(rows[-1]['time']) - float(events[0][0])) / 60:.0f} minutes under", *read_lines("versions"))
        print(f"\n{'step':34}{'times':>9}")
        print("\n".join(f"  {name:32}{count:9}" for name, count in steps.items()))
        print(f"\n{'client':34}{'done':>9}{'errors':>9}")
        for name, progress in sorted(json.loads((LOGS / "progress.json").read_text()).items()):
            print(f"  {name:32}{progress['done']:9}{progress['errors']:9}")

    if len(rests) < 2:
        violations.append("growth is unchecked, because the run has fewer than two rests")
    else:
        for member in samples:
            violations += check_growth(member, samples[member], rests)

    print()
    for text in violations if len(violations) <= 40 else [*violations[:20], "...", *violations[-20:]]:
        print("VIOLATION", text)
    print(f"FAILED: {len(violations)} violations; see {LOGS}" if violations else f"no violation; see {LOGS}/plot.svg")
    return 1 if violations else 0


sys.exit(main())
