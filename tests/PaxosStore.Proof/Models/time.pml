/*
 * Log time (LogClock.cs, LeaderStopwatch.cs): no key lease expires early.
 *
 * The model assumes only agreement. Leaders run at the same time, and a slot may get any value that was proposed for
 * it, or a no-op that fills a gap. Every value counts as a renewal that a client sent when the value was proposed,
 * except a leader's first one if that is empty. A leader whose slots are all chosen reports its idle time (IdleTime in
 * Messages.cs), and a leader that is elected later may have heard any such report.
 *
 * WEAK_STARTS_AT_ELECTION  the stopwatch runs before the leader's first own slot is chosen
 * WEAK_EVERY_RUN_COUNTS    a value of a lower ballot starts a run too
 * WEAK_RUN_SURVIVES        a foreign value does not end a run
 * WEAK_CREDIT_ANYWHERE     idle time is credited although the first own slot does not directly follow the idle one
 * WEAK_CREDIT_AFTER_COMMAND  idle time is credited after a first value that is not empty
 */
#define LEADERS 2
#define SLOTS 5
#define LAST_INSTANT 2
#define NONE 255
#define GAP 0 /* the ballot of a no-op that fills a gap */

typedef Proposal { byte sentAt = NONE; byte stopwatch; bit isEmpty };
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

/* The last report that was heard: the time, and the slot that follows it. */
byte idleTime;
byte idleBefore;

hidden byte i;

inline choose(ballot, value, proposedAt, renews)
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
    margin = (renews && logTime - proposedAt < margin -> logTime - proposedAt : margin);

    /* Forget the slot, so that equal futures share a state. */
    for (i : 1 .. LEADERS) {
        slots[chosen].by[i].sentAt = NONE;
        slots[chosen].by[i].stopwatch = 0;
        slots[chosen].by[i].isEmpty = 0
    }
    chosen++
}

proctype Leader(byte ballot)
{
    byte first;
    byte next;
    byte startedAt = NONE;
    bit isFirstEmpty;
    byte credit;
    byte lastReading;
    byte watermark; /* the first own slot that is not chosen with this leader's value */

    /* The election. The slots before the first own one hold adopted values. */
    atomic {
        select (first : 0 .. SLOTS - 1);
        next = first;
        watermark = first;
        select (isFirstEmpty : 0 .. 1);
        if
#ifdef WEAK_CREDIT_ANYWHERE
        :: isFirstEmpty -> credit = idleTime
#elif defined(WEAK_CREDIT_AFTER_COMMAND)
        :: idleBefore == first -> credit = idleTime
#else
        :: idleBefore == first && isFirstEmpty -> credit = idleTime
#endif
        :: else
        fi;
#ifdef WEAK_STARTS_AT_ELECTION
        startedAt = now
#endif
    }

end:
    do
    :: d_step { next < SLOTS ->
        lastReading = (next == first -> 0 : credit) + (startedAt == NONE -> 0 : now - startedAt);
        if
        :: next >= chosen ->
            slots[next].by[ballot].sentAt = now;
            slots[next].by[ballot].stopwatch = lastReading;
            slots[next].by[ballot].isEmpty = (next == first && isFirstEmpty)
        :: else
        fi;
        next++ }
    :: d_step { chosen < SLOTS && slots[chosen].by[ballot].sentAt != NONE ->
        watermark = (watermark == chosen -> chosen + 1 : watermark);
        choose(ballot, slots[chosen].by[ballot].stopwatch, slots[chosen].by[ballot].sentAt,
            !slots[chosen].by[ballot].isEmpty) }
    :: d_step { startedAt != NONE && watermark == next && credit + now - startedAt > lastReading ->
        idleTime = credit + now - startedAt - lastReading;
        idleBefore = next }
    :: d_step { watermark > first && startedAt == NONE ->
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
    :: d_step { chosen < SLOTS -> choose(GAP, 0, now, true) }
    od
}
