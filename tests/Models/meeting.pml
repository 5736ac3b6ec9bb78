/*
 * Two clusters at one address: a recovery or an offline restore whose predecessor returns, and a founder that founds
 * again.
 *
 * A running member claims the address of each peer that has a directory. Of two clusters of one lineage, the member of
 * the earlier one stops. Of two unrelated ones, a founder stops when an older cluster claims its address. A claim
 * stops its receiver only if the sender's cluster serves. A lone founder of an empty cluster gives way to any unrelated
 * one. A stopped member stays stopped. An installed founder founds only with a permit, which the founding uses up.
 *
 * Once all claims have had their effect, no two clusters serve of which one lists an address of the other. A copy at
 * another address and a mistyped "member add" stop nobody, a successor never stops for its predecessor, and an
 * installed founder founds once.
 *
 * A claim may take any time, so the founder's wait for callers is no step. A peer's notice has the effect of the
 * receiver's own claim. All members vote and know the current list; the simulator's stories cover stale ones. Only
 * address 0 has the flags of a founder, and names follow from addresses.
 *
 * WEAK_NO_LINEAGE          a successor does not know its predecessors
 * WEAK_ADDRESS_WINS        the caller stops, whichever cluster is the later one
 * WEAK_STARTS_AGAIN        a stopped member serves after a restart
 * WEAK_CLAIMS_EMPTY_PLACE  a member also claims an address that no directory has taken
 * WEAK_FOUNDER_STAYS       a founder ignores the claims of an unrelated cluster
 * WEAK_PERMIT_STAYS        a founding does not use up the permit
 */
#define HOSTS 3
#define COPY HOSTS /* the address of the copy */
#define CLUSTERS 4
#define WIPES 2
#define NONE 0

#define BIT(i) (1 << (i))
#define HAS(set, i) (((set) >> (i)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3))

/* Clusters are numbered in the order of their founding, from 1 on. */
typedef Cluster {
    byte root;
    byte members;   /* the addresses that a directory has taken */
    byte mistyped;  /* the addresses that were only added */
    byte founder    /* the address of its first directory, as a set; empty once that directory is gone */
};

Cluster clusters[CLUSTERS + 1];
byte at[HOSTS + 1];  /* the cluster of the directory at each address */
byte founded, wipes, foundings;
byte stopped, told;  /* the directories that do not run, and those that have ever been stopped */
bool isInstalled, hasPermit = true, hasSecondHistory;

/* An old disk that somebody may put back. */
byte shelf, shelfAddress;

#define RUNS(a) (at[a] != NONE && !HAS(stopped, a))
#define RUNS_IN(a, c) (RUNS(a) && at[a] == (c))
#define SERVES(c) (2 * (RUNS_IN(0, c) + RUNS_IN(1, c) + RUNS_IN(2, c) + RUNS_IN(3, c)) > COUNT(clusters[c].members))
#define LISTS(a, b) (RUNS(a) && RUNS(b) && at[a] != at[b] && HAS(clusters[at[a]].members, b))

#ifdef WEAK_CLAIMS_EMPTY_PLACE
#define CLAIMS(a, b) (LISTS(a, b) || (RUNS(a) && RUNS(b) && at[a] != at[b] && HAS(clusters[at[a]].mistyped, b)))
#else
#define CLAIMS(a, b) LISTS(a, b)
#endif

#define RELATED(a, b) (clusters[at[a]].root == clusters[at[b]].root)

#ifdef WEAK_ADDRESS_WINS
#define CALLER_STOPS(a, b) (CLAIMS(a, b) && RELATED(a, b))
#else
#define CALLER_STOPS(a, b) (CLAIMS(a, b) && RELATED(a, b) && at[a] < at[b])
#endif

#ifdef WEAK_FOUNDER_STAYS
#define IS_FOUNDER(b) false
#else
#define IS_FOUNDER(b) HAS(clusters[at[b]].founder, b)
#endif

#define GIVES_WAY(a, b) (RELATED(a, b) -> at[a] > at[b] : IS_FOUNDER(b) && at[a] < at[b])
#define IS_ALONE(b) (IS_FOUNDER(b) && clusters[at[b]].root == at[b] && clusters[at[b]].members == BIT(b))
#define CALLEE_STOPS(a, b) (CLAIMS(a, b) && ((GIVES_WAY(a, b) && SERVES(at[a])) || (!RELATED(a, b) && IS_ALONE(b))))

inline found(a, lineage)
{
    founded++;
    clusters[founded].root = lineage;
    clusters[founded].members = BIT(a);
    clusters[founded].founder = BIT(a);
    at[a] = founded;
    stopped = stopped & ~BIT(a);
    told = told & ~BIT(a)
}

/* Only a recovery, a restore at the same addresses or a second founding may stop a directory. */
inline stop(a, isSuccessor)
{
    assert(hasSecondHistory);
    assert(!isSuccessor);
    stopped = stopped | BIT(a);
    told = told | BIT(a)
}

inline erase(a)
{
    at[a] = NONE;
    stopped = stopped & ~BIT(a);
    told = told & ~BIT(a)
}

/* The true lineage, whatever the clusters remember. */
byte trueRoot[CLUSTERS + 1];

#define SUCCEEDS(a, b) (trueRoot[at[a]] == trueRoot[at[b]] && at[a] > at[b])

inline succeed(a, source)
{
    trueRoot[founded + 1] = trueRoot[source];
#ifdef WEAK_NO_LINEAGE
    found(a, founded)
#else
    found(a, clusters[source].root)
#endif
}

proctype Pair(byte a, b)
{
end:
    do
    :: d_step { CALLER_STOPS(a, b) -> stop(a, SUCCEEDS(a, b)) }
    :: d_step { CALLEE_STOPS(a, b) -> stop(b, SUCCEEDS(b, a)) }

    /* Two clusters that serve and share an address must have a claim that ends this. */
    :: d_step { LISTS(a, b) && SERVES(at[a]) && SERVES(at[b]) -> assert(CALLER_STOPS(a, b) || CALLEE_STOPS(a, b)) }

    /* The cluster at `a` adds address `b`. An empty directory takes the place; another cluster's member does not. */
    :: d_step { a != COPY && b != COPY && RUNS(a) && SERVES(at[a]) && at[b] == NONE ->
        clusters[at[a]].members = clusters[at[a]].members | BIT(b);
        clusters[at[a]].founder = clusters[at[a]].founder & ~BIT(b);
        at[b] = at[a] }
    :: d_step { (a == COPY || b == COPY) && RUNS(a) && RUNS(b) && clusters[at[a]].mistyped == 0 ->
        clusters[at[a]].mistyped = BIT(b) }
    od
}

proctype Host(byte a)
{
end:
    do
    :: d_step { at[a] != NONE && wipes < WIPES ->
        wipes++;
        if
        :: shelf == NONE && !HAS(told, a) && !HAS(clusters[at[a]].founder, a) -> shelf = at[a]; shelfAddress = a
        :: else -> skip
        fi;
        erase(a) }

    /* Only the disk of an earlier cluster returns. Within one cluster, directory.pml and the positions apply. */
    :: d_step { shelf != NONE && shelfAddress == a && at[a] > shelf && trueRoot[at[a]] == trueRoot[shelf] ->
        erase(a);
        at[a] = shelf;
        shelf = NONE }
    :: d_step { at[a] != NONE && founded < CLUSTERS -> hasSecondHistory = true; succeed(a, at[a]) }
    :: d_step { at[a] != NONE && at[COPY] == NONE && founded < CLUSTERS -> succeed(COPY, at[a]) }
#ifdef WEAK_STARTS_AGAIN
    :: d_step { HAS(stopped, a) -> stopped = stopped & ~BIT(a) }
#endif
    :: d_step { RUNS(a) -> assert(!HAS(told, a)) }
    od
}

active proctype Founder()
{
    if
    :: isInstalled = true
    :: skip
    fi;
end:
    do
    :: d_step { at[0] == NONE && founded < CLUSTERS && (hasPermit || !isInstalled) ->
        hasSecondHistory = (hasSecondHistory || foundings > 0);
        foundings++;
        assert(!isInstalled || foundings == 1);
#ifndef WEAK_PERMIT_STAYS
        hasPermit = false;
#endif
        trueRoot[founded + 1] = founded + 1;
        found(0, founded) }
    od
}

init
{
    byte i, j;

    atomic {
        for (i : 0 .. HOSTS) {
            for (j : 0 .. HOSTS) {
                if
                :: i != j -> run Pair(i, j)
                :: else -> skip
                fi
            }
        }
        for (i : 0 .. HOSTS - 1) {
            run Host(i)
        }
    }
}
