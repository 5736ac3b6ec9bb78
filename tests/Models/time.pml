/*
 * Log time (LogClock.cs, LeaderStopwatch.cs): no key lease expires early.
 *
 * The model assumes only agreement. Leaders run at the same time, and a slot may get any value that was proposed for
 * it, or a no-op that fills a gap. Every value counts as a renewal that a client sent when the value was proposed.
 *
 * WEAK_STARTS_AT_ELECTION  the stopwatch runs before the leader's first own slot is chosen
 * WEAK_EVERY_RUN_COUNTS    a value of a lower ballot starts a run too
 * WEAK_RUN_SURVIVES        a foreign value does not end a run
 */
#define LEADERS 2
#define SLOTS 5
#define LAST_INSTANT 2
#define NONE 255
#define GAP 0 /* the ballot of a no-op that fills a gap */

typedef Proposal { byte sentAt = NONE; byte stopwatch };
typedef Proposals { Proposal by[LEADERS + 1] };

byte now;                 /* true time */
byte chosen;              /* the number of chosen slots */
Proposals slots[SLOTS];

/* The log clock. */
byte logTime;
byte highest;
byte reading = NONE;

/* The least (log time - true time) at which any renewal was sent. Log time must never gain on it. */
short margin = NONE;

hidden byte i;

inline choose(ballot, value, proposedAt)
{
    if
#ifdef WEAK_EVERY_RUN_COUNTS
    :: ballot != highest ->
#else
    :: ballot > highest ->
#endif
        highest = ballot;
        reading = value
    :: ballot == highest && reading != NONE ->
        logTime = logTime + value - reading;
        reading = value
#ifndef WEAK_RUN_SURVIVES
    :: ballot < highest ->
        reading = NONE
#endif
    :: else
    fi;

    assert(logTime - now <= margin);
    margin = (logTime - proposedAt < margin -> logTime - proposedAt : margin);

    /* Forget the slot, so that equal futures share a state. */
    for (i : 1 .. LEADERS) {
        slots[chosen].by[i].sentAt = NONE;
        slots[chosen].by[i].stopwatch = 0
    }
    chosen++
}

proctype Leader(byte ballot)
{
    byte first;
    byte next;
    byte startedAt = NONE;
    bit isFirstChosen;

    /* The election. The slots before the first own one hold adopted values. */
    atomic {
        select (first : 0 .. SLOTS - 1);
        next = first;
#ifdef WEAK_STARTS_AT_ELECTION
        startedAt = now
#endif
    }

end:
    do
    :: d_step { next < SLOTS ->
        if
        :: next >= chosen ->
            slots[next].by[ballot].sentAt = now;
            slots[next].by[ballot].stopwatch = (startedAt == NONE -> 0 : now - startedAt)
        :: else
        fi;
        next++ }
    :: d_step { chosen < SLOTS && slots[chosen].by[ballot].sentAt != NONE ->
        isFirstChosen = isFirstChosen || chosen == first;
        choose(ballot, slots[chosen].by[ballot].stopwatch, slots[chosen].by[ballot].sentAt) }
    :: d_step { isFirstChosen && startedAt == NONE ->
        startedAt = now }
    od
}

init
{
    atomic {
        for (i : 1 .. LEADERS) {
            run Leader(i)
        }
    }

end:
    do
    :: d_step { now < LAST_INSTANT -> now++ }
    :: d_step { chosen < SLOTS -> choose(GAP, 0, now) }
    od
}
