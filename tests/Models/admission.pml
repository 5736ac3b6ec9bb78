/*
 * Admission (Admission.cs, SafetyRules.IsDecisive): a slot gets one value, whatever a minority of the journals loses.
 *
 * Three founders start with empty journals. One of them may lose its whole journal, find it damaged, or lose its last
 * write. A power failure may leave any of them in doubt without a loss. A request reaches any set of nodes in one step,
 * so one round of questions stands for two; the simulator covers the votes that are under way.
 *
 * WEAK_ONE_VOUCHES     a founder votes once one other founder knows it
 * WEAK_DROPS_TAIL      an unreadable last write counts as never acknowledged
 * WEAK_DOUBT_COUNTS    replies in doubt count like any other
 * WEAK_LEARNS_NOTHING  a node is admitted again before the slot is chosen
 */
#define NODES 3
#define BALLOTS 2
#define DECIDED (BALLOTS + 1)

/* A set of nodes is a bit mask. A value is the ballot that proposed it first; 0 is no value. */
#define ALL 7
#define HAS(set, n) (((set) >> (n)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define NEXT(n) (((n) + 1) % NODES)
#define PREVIOUS(n) (((n) + 2) % NODES)

#ifdef WEAK_DOUBT_COUNTS
#define IS_DECISIVE (COUNT(reached) >= 2)
#else
#define IS_DECISIVE (COUNT(intact) >= 2 || reached == ALL)
#endif

/* Asking and InDoubt are the two stages of a repair. */
mtype = { New, Admitted, Asking, InDoubt };

typedef Journal { byte promised; byte votedIn; byte vote };
typedef Node {
    mtype stage = New;
    byte incarnation = 1;
    byte known[NODES];
    bit hasLostRecords;
    bit awaitsSlot;
    Journal now;
    Journal beforeLastWrite
};

Node nodes[NODES];
byte chosen;
bit hasFailed;

hidden byte n, best, intact;

#define VOTES(n) (nodes[n].stage == Admitted || nodes[n].stage == InDoubt)
#define MAY_VOUCH(peer, node) (nodes[peer].known[node] == 0 && !nodes[peer].hasLostRecords)
#define VOUCHES(peer, node) (nodes[peer].known[node] == nodes[node].incarnation)

inline copy(from, to)
{
    to.promised = from.promised;
    to.votedIn = from.votedIn;
    to.vote = from.vote
}

inline clear(journal)
{
    journal.promised = 0;
    journal.votedIn = 0;
    journal.vote = 0
}

/* Precedes each write. The old content matters only while the fault is still to come. */
inline beginWrite(node)
{
    if
    :: !hasFailed -> copy(nodes[node].now, nodes[node].beforeLastWrite)
    :: else
    fi
}

inline doubt(node)
{
#ifndef WEAK_DROPS_TAIL
    nodes[node].stage = Asking;
#endif
    nodes[node].awaitsSlot = false
}

inline forget(node)
{
    clear(nodes[node].now);
    nodes[node].known[NEXT(node)] = 0;
    nodes[node].known[PREVIOUS(node)] = 0;
    nodes[node].awaitsSlot = false
}

inline fail()
{
    for (n : 0 .. NODES - 1) {
        clear(nodes[n].beforeLastWrite)
    }
    hasFailed = true
}

inline ask(peer)
{
    nodes[me].awaitsSlot = nodes[me].awaitsSlot || nodes[peer].now.vote != 0;
    if
    :: nodes[peer].now.promised > nodes[me].now.promised -> nodes[me].now.promised = nodes[peer].now.promised
    :: else
    fi
}

active [NODES] proctype Member()
{
    byte me = _pid;

end:
    do
    /* A founder asks its peers to record its incarnation. */
    :: d_step { nodes[me].stage == New && MAY_VOUCH(NEXT(me), me) ->
        nodes[NEXT(me)].known[me] = nodes[me].incarnation }
    :: d_step { nodes[me].stage == New && MAY_VOUCH(PREVIOUS(me), me) ->
        nodes[PREVIOUS(me)].known[me] = nodes[me].incarnation }
#ifdef WEAK_ONE_VOUCHES
    :: d_step { nodes[me].stage == New && (VOUCHES(NEXT(me), me) || VOUCHES(PREVIOUS(me), me)) ->
#else
    :: d_step { nodes[me].stage == New && VOUCHES(NEXT(me), me) && VOUCHES(PREVIOUS(me), me) ->
#endif
        nodes[me].stage = Admitted }

    /* A repair. Peers under repair answer too. */
    :: d_step { nodes[me].stage == Asking && nodes[NEXT(me)].stage != New && nodes[PREVIOUS(me)].stage != New ->
        ask(NEXT(me));
        ask(PREVIOUS(me));
        nodes[me].stage = InDoubt }
#ifdef WEAK_LEARNS_NOTHING
    :: d_step { nodes[me].stage == InDoubt ->
#else
    :: d_step { nodes[me].stage == InDoubt && (!nodes[me].awaitsSlot || chosen != 0) ->
        if
        :: nodes[me].awaitsSlot ->
            nodes[me].now.votedIn = DECIDED;
            nodes[me].now.vote = chosen
        :: else
        fi;
#endif
        beginWrite(me);
        nodes[me].awaitsSlot = false;
        nodes[me].stage = Admitted }

    /* The one real fault: the journal is gone, it is damaged, or its last write is. */
    :: d_step { !hasFailed ->
        forget(me);
        nodes[me].incarnation = 2;
        nodes[me].stage = New;
        fail() }
    :: d_step { !hasFailed && nodes[me].stage != New ->
        forget(me);
        nodes[me].hasLostRecords = true;
        nodes[me].stage = Asking;
        fail() }
    :: d_step { !hasFailed && nodes[me].stage == Admitted ->
        copy(nodes[me].beforeLastWrite, nodes[me].now);
        doubt(me);
        fail() }
    od
}

/* Picks any set of nodes. */
inline reach()
{
    if :: reached = reached | 1 :: skip fi;
    if :: reached = reached | 2 :: skip fi;
    if :: reached = reached | 4 :: skip fi
}

active proctype Power()
{
    byte reached;

    atomic {
        reach();
        d_step {
            for (n : 0 .. NODES - 1) {
                if
                :: HAS(reached, n) && nodes[n].stage != New -> doubt(n)
                :: else
                fi
            }
            reached = 0
        }
    }
}

/* Keeps the nodes in `reached` that take part in the ballot, and collects those that are not in doubt. */
inline promise()
{
    intact = 0;
    for (n : 0 .. NODES - 1) {
        if
        :: HAS(reached, n) && VOTES(n) && nodes[n].now.promised <= ballot ->
            beginWrite(n);
            nodes[n].now.promised = ballot;
            intact = intact | ((nodes[n].stage == Admitted) << n)
        :: else -> reached = reached & (ALL - (1 << n))
        fi
    }
}

active [BALLOTS] proctype Leader()
{
    byte ballot = _pid - NODES;
    byte reached, value;

    atomic {
        reach();
        d_step {
            promise();
            best = 0;
            value = ballot;
            for (n : 0 .. NODES - 1) {
                if
                :: HAS(reached, n) && nodes[n].now.votedIn > best ->
                    best = nodes[n].now.votedIn;
                    value = nodes[n].now.vote
                :: else
                fi
            }
            value = (IS_DECISIVE -> value : 0);
            reached = 0
        }
    }

end:
    atomic { value != 0 ->
        reach();
        d_step {
            promise();
            for (n : 0 .. NODES - 1) {
                if
                :: HAS(reached, n) && nodes[n].now.votedIn != DECIDED ->
                    nodes[n].now.votedIn = ballot;
                    nodes[n].now.vote = value
                :: else
                fi
            }
            if
            :: IS_DECISIVE ->
                assert(chosen == 0 || chosen == value);
                chosen = value
            :: else
            fi;
            value = 0;
            reached = 0
        }
    }
}
