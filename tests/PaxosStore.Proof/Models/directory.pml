/*
 * A vote belongs to a directory: bootstrap, entering a cluster, and the replacement of a wiped member.
 *
 * The first initial member collects the directory IDs of the others. Then it sends them the whole list, and bootstraps
 * when all have answered again, as empty and with the listed ID. An empty directory that first answers such a list
 * discards the answers to its own earlier requests. It enters a cluster whose chosen configuration names its ID.
 *
 * Whatever is wiped, no member votes again with an empty journal, and no two clusters have members at the same time.
 * While only a minority is wiped, at most one cluster chooses a value, and every member's cluster can get a quorum.
 *
 * The initial member gets an answer at once or never, but may act on it at any later time. A restart only loses
 * answers, and a set-aside is a wipe that allows less, so neither is a step. A replacement is one step.
 *
 * WEAK_MAJORITY_BOOTSTRAPS  the answers of a majority are enough to bootstrap
 * WEAK_ENTERS_BY_ADDRESS    a directory enters a cluster that names its address, with any directory ID
 * WEAK_OLD_ANSWERS          the initial member counts answers to an earlier process at its address
 * WEAK_KEEPS_ANSWERS        an empty directory does not discard the answers to its earlier requests
 * WEAK_ONE_ROUND            the initial member bootstraps as soon as it has all IDs
 */
#ifndef INITIAL_MEMBERS
#define INITIAL_MEMBERS 5 /* at most 5 */
#endif
#ifndef WIPES
#define WIPES 3
#endif

/* A set of addresses or of clusters is a bit mask. The first initial member has address 0. */
#define BIT(i) (1 << (i))
#define HAS(set, i) (((set) >> (i)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_MAJORITY(set) (2 * COUNT(set) > INITIAL_MEMBERS)
#define ALL (BIT(INITIAL_MEMBERS) - 1)
#define CLUSTERS (WIPES + 1)
#define IS_EMPTY(a) (!HAS(entered, a))

/* Directory IDs are never drawn twice, so a set of addresses says which of the present directories a list names. */
typedef Cluster {
    byte named;     /* the directories that the chosen configuration names */
    byte members;   /* the directories that have entered */
    byte voted;     /* the addresses whose member ID has voted, from whichever directory */
    byte invited    /* the empty directories to which an answer with the configuration is on its way */
};

Cluster clusters[CLUSTERS];
byte bootstrapped, served, entered, wipes;

/* The first initial member: who has answered each round, and whose present ID it has. It counts itself. */
byte collected = 1, confirmed = 1, listed = 1;

#ifdef WEAK_ONE_ROUND
#define ANSWERED collected
#else
#define ANSWERED confirmed
#endif

#ifdef WEAK_MAJORITY_BOOTSTRAPS
#define IS_ENOUGH(set) IS_MAJORITY(set)
#else
#define IS_ENOUGH(set) ((set) == ALL)
#endif

#ifdef WEAK_ENTERS_BY_ADDRESS
#define NAMES(c, a) true
#else
#define NAMES(c, a) HAS(clusters[c].named, a)
#endif

hidden byte k;

inline discardAnswers(a)
{
#ifndef WEAK_KEEPS_ANSWERS
    for (k : 0 .. CLUSTERS - 1) {
        clusters[k].invited = clusters[k].invited & ~BIT(a)
    }
#endif
    skip
}

inline forgetAnswers()
{
#ifndef WEAK_OLD_ANSWERS
    collected = 1;
    confirmed = 1;
    listed = 1;
#endif
    skip
}

/* The acceptor may vote from now on. */
inline enter(c, a)
{
    assert(!HAS(clusters[c].voted, a));
    clusters[c].voted = clusters[c].voted | BIT(a);
    clusters[c].members = clusters[c].members | BIT(a);
    entered = entered | BIT(a);
    for (k : 0 .. CLUSTERS - 1) {
        clusters[k].invited = clusters[k].invited & ~BIT(a)
    }
    served = (IS_MAJORITY(clusters[c].members) -> served | BIT(c) : served)
}

inline wipe(a)
{
    wipes++;
    entered = entered & ~BIT(a);
    for (k : 0 .. CLUSTERS - 1) {
        clusters[k].named = clusters[k].named & ~BIT(a);
        clusters[k].members = clusters[k].members & ~BIT(a);
        clusters[k].invited = clusters[k].invited & ~BIT(a)
    }
    if
    :: a == 0 -> forgetAnswers()
    :: else -> listed = listed & ~BIT(a)
    fi
}

/* The steps of the directory at address `a` that concern cluster `c`. */
proctype Joiner(byte a, c)
{
end:
    do
    :: d_step { IS_EMPTY(a) && clusters[c].members != 0 && NAMES(c, a) ->
        clusters[c].invited = clusters[c].invited | BIT(a) }
    :: d_step { HAS(clusters[c].invited, a) -> enter(c, a); skip }

    /* The cluster replaces the member at this address by one with a new member ID and this directory. */
    :: d_step { IS_EMPTY(a) && !HAS(clusters[c].named, a) && IS_MAJORITY(clusters[c].members) ->
        clusters[c].named = clusters[c].named | BIT(a);
        clusters[c].voted = clusters[c].voted & ~BIT(a) }
    od
}

/* The directory at address `a` answers the first initial member, or is wiped. A new ID makes a new list. */
proctype Directory(byte a)
{
end:
    do
    :: d_step { IS_EMPTY(0) && IS_EMPTY(a) && !HAS(listed, a) ->
#ifdef WEAK_ONE_ROUND
        discardAnswers(a);
#endif
        collected = collected | BIT(a);
        listed = listed | BIT(a);
        confirmed = 1 }
    :: d_step { IS_EMPTY(0) && IS_EMPTY(a) && IS_ENOUGH(collected) && HAS(listed, a) && !HAS(ANSWERED, a) ->
        discardAnswers(a);
        confirmed = confirmed | BIT(a) }
    :: d_step { wipes < WIPES -> wipe(a); skip }
    od
}

active proctype InitialMember()
{
end:
    do
    :: d_step { IS_EMPTY(0) && IS_ENOUGH(ANSWERED) ->
        clusters[bootstrapped].named = listed;
        enter(bootstrapped, 0);
        bootstrapped++;
        forgetAnswers() }
    od
}

/* One cluster has all members. Under the promise, it can get a quorum, and no other has had one. */
active proctype Checker()
{
end:
    do
    :: d_step {
        for (k : 0 .. CLUSTERS - 1) {
            assert(clusters[k].members == 0 || clusters[k].members == entered);
            assert(2 * wipes >= INITIAL_MEMBERS || clusters[k].members == 0
                || IS_MAJORITY(clusters[k].members | (clusters[k].named & ~entered)))
        }
        assert(2 * wipes >= INITIAL_MEMBERS || (served & (served - 1)) == 0) }
    od
}

init
{
    byte i, j;

    atomic {
        for (i : 0 .. INITIAL_MEMBERS - 1) {
            run Directory(i);
            for (j : 0 .. CLUSTERS - 1) {
                run Joiner(i, j)
            }
        }
    }
}
