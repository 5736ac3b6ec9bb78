/*
 * Membership changes (Preparation.cs, Leadership.TryReconfigure): no slot gets two values.
 *
 * A leader runs no phase 1 for a configuration that it proposes itself, however many changes it makes under one
 * ballot. Alpha is 1: each value names the voters of the next slot. Ballots start in any order, from any chosen prefix
 * of the log. A request reaches any set of acceptors in one step; a leader that gets no quorum stops.
 *
 * WEAK_TWO_VOTERS       one change may add or remove two voters, or replace one
 * WEAK_PREPARES_OLDEST  phase 1 asks a quorum of only the first configuration of the suffix
 */
#define ACCEPTORS 4
#define BALLOTS 2
#define SLOTS 3

/* A set of acceptors is a bit mask. A value holds its first ballot and the next voters; 0 is no value. */
#define INITIAL_MEMBERS 7
#define ALL 15
#define HAS(set, a) (((set) >> (a)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))
#define IS_QUORUM(set, voters) (2 * COUNT((set) & (voters)) > COUNT(voters))
#define VALUE(ballot, voters) ((ballot) * (ALL + 1) + (voters))
#define VOTERS(value) ((value) & ALL)

typedef Acceptor { byte promised; byte votedIn[SLOTS]; byte vote[SLOTS] };

Acceptor acceptors[ACCEPTORS];
byte chosen[SLOTS];

hidden byte a, s, best, governing;

/* Adds or removes at most one voter. */
inline change()
{
    if
    :: next = next ^ 1
    :: next = next ^ 2
    :: next = next ^ 4
    :: next = next ^ 8
    :: skip
    fi
}

/* Picks any subset of `set`. */
inline reach(set)
{
    if :: HAS(set, 0) -> reached = reached | 1 :: skip fi;
    if :: HAS(set, 1) -> reached = reached | 2 :: skip fi;
    if :: HAS(set, 2) -> reached = reached | 4 :: skip fi;
    if :: HAS(set, 3) -> reached = reached | 8 :: skip fi
}

/* Clears the variables of a leader that has stopped, so that equal futures share a state. */
inline forgetIfStopped()
{
    if
    :: !leads || slot == SLOTS ->
        leads = false;
        slot = 0;
        voters = 0;
        for (s : 0 .. SLOTS - 1) {
            proposals[s] = 0
        }
    :: else
    fi;
    reached = 0
}

/* Phase 1 with the acceptors in `reached`. Adopts the votes and follows the configurations that they name. */
inline prepare()
{
    for (a : 0 .. ACCEPTORS - 1) {
        if
        :: HAS(reached, a) && acceptors[a].promised < ballot -> acceptors[a].promised = ballot
        :: else -> reached = reached & (ALL - (1 << a))
        fi
    }

    governing = voters;
    leads = IS_QUORUM(reached, voters);
    for (s : slot .. SLOTS - 1) {
#ifndef WEAK_PREPARES_OLDEST
        leads = leads && IS_QUORUM(reached, governing);
#endif
        best = 0;
        for (a : 0 .. ACCEPTORS - 1) {
            if
            :: HAS(reached, a) && acceptors[a].votedIn[s] > best ->
                best = acceptors[a].votedIn[s];
                proposals[s] = acceptors[a].vote[s]
            :: else
            fi
        }
        governing = (best > 0 -> VOTERS(proposals[s]) : governing)
    }
    forgetIfStopped()
}

/* Phase 2 for the next slot with the voters in `reached`. */
inline accept()
{
    for (a : 0 .. ACCEPTORS - 1) {
        if
        :: HAS(reached, a) && acceptors[a].promised <= ballot ->
            acceptors[a].promised = ballot;
            acceptors[a].votedIn[slot] = ballot;
            acceptors[a].vote[slot] = proposals[slot]
        :: else -> reached = reached & (ALL - (1 << a))
        fi
    }

    leads = IS_QUORUM(reached, voters);
    if
    :: leads ->
        assert(chosen[slot] == 0 || chosen[slot] == proposals[slot]);
        chosen[slot] = proposals[slot];
        voters = VOTERS(proposals[slot])
    :: else
    fi;
    proposals[slot] = 0;
    slot++;
    forgetIfStopped()
}

active [BALLOTS] proctype Leader()
{
    byte ballot = _pid + 1;
    byte slot;
    byte voters = INITIAL_MEMBERS;
    byte proposals[SLOTS];
    byte reached, next;
    bit leads;

    atomic {
        /* The member has fetched some chosen values. */
        do
        :: slot < SLOTS - 1 && chosen[slot] != 0 ->
            voters = VOTERS(chosen[slot]);
            slot++
        :: break
        od;
        reach(ALL);
        d_step { prepare() }
    }

end:
    do
    :: atomic { leads ->
        if
        :: proposals[slot] == 0 ->
            next = voters;
            if
            :: slot < SLOTS - 1 ->
                change();
#ifdef WEAK_TWO_VOTERS
                change()
#endif
            :: else
            fi;
            proposals[slot] = VALUE(ballot, next);
            next = 0
        :: else
        fi;
        reach(voters);
        d_step { accept() } }
    od
}
