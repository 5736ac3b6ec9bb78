/*
 * When a membership change is done: the new majority stands alone.
 *
 * A change is done when a quorum of the new voters has durably all slots before the first one that it governs, and has
 * recorded them as chosen. Only then is the next change proposed. A voter may vote without holding earlier slots.
 *
 * The promise covers every set of intact directories with a majority of the voters; from the proposal of a change
 * until it is done, with a majority of both the old and the new voters. In every state, each such set holds all chosen
 * values, and can elect a leader after all have restarted. A directory that was lost earlier is one that takes no
 * more steps, so a loss is not a step.
 *
 * Alpha is 1: each slot holds a write and names the voters of the next slot. For ballots, see ../PaxosStore.Proof.
 *
 * WEAK_DONE_WHEN_CHOSEN  a change is done as soon as it is chosen
 * WEAK_DONE_IN_MEMORY    the followers report the watermark that they have in memory
 * WEAK_DONE_BY_ONE       one new voter with a durable watermark is enough
 * WEAK_NEXT_TOO_EARLY    the next change is proposed as soon as the previous one is chosen
 */
#define MEMBERS 5
#define CHANGES 2

/* A set of members is a bit mask. */
#define ALL 31
#define BIT(m) (1 << (m))
#define HAS(set, m) (((set) >> (m)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_QUORUM(set, voters) (2 * COUNT((set) & (voters)) > COUNT(voters))

byte voters[CHANGES + 1];   /* who governs each slot */
byte holders[CHANGES + 1];  /* who has the slot's value on disk */

/* Who knows that all slots before this one are chosen, in memory and on disk. */
byte knows[CHANGES + 1], recorded[CHANGES + 1];

/* Slot s holds change s + 1. These count the changes that are proposed, the chosen slots, and the changes done. */
byte proposed, chosen, done;

#if defined(WEAK_DONE_WHEN_CHOSEN)
#define IS_DONE(change) true
#elif defined(WEAK_DONE_IN_MEMORY)
#define IS_DONE(change) IS_QUORUM(knows[change], voters[change])
#elif defined(WEAK_DONE_BY_ONE)
#define IS_DONE(change) ((recorded[change] & voters[change]) != 0)
#else
#define IS_DONE(change) IS_QUORUM(recorded[change], voters[change])
#endif

#ifdef WEAK_NEXT_TOO_EARLY
#define MAY_PROPOSE (chosen == proposed)
#else
#define MAY_PROPOSE (done == proposed)
#endif

#define IS_PROMISED(set) \
    (IS_QUORUM(set, voters[proposed]) && (done == proposed || IS_QUORUM(set, voters[proposed - 1])))

hidden byte s, intact, watermark;

/* Members are alike, so a change removes the lowest voter or adds the member above the highest. */
#define WITHOUT_LOWEST(set) ((set) & ((set) - 1))
#define WITH_NEXT(set) ((set) | ((set) << 1))

inline propose(next)
{
    voters[proposed + 1] = next;
    proposed++
}

active proctype Leader()
{
    byte reached;

    if
    :: voters[0] = 7
    :: voters[0] = 15
    :: voters[0] = ALL
    fi;

end:
    do
    :: d_step { proposed < CHANGES && MAY_PROPOSE -> propose(WITHOUT_LOWEST(voters[proposed])) }
    :: d_step { proposed < CHANGES && MAY_PROPOSE && WITH_NEXT(voters[proposed]) <= ALL ->
        propose(WITH_NEXT(voters[proposed])) }

    /* Just a quorum votes. The last slot holds only a write. */
    :: atomic { chosen < proposed || chosen == CHANGES ->
        do
        :: IS_QUORUM(reached, voters[chosen]) -> break
        :: else ->
            if
            :: HAS(voters[chosen] & ~reached, 0) -> reached = reached | 1
            :: HAS(voters[chosen] & ~reached, 1) -> reached = reached | 2
            :: HAS(voters[chosen] & ~reached, 2) -> reached = reached | 4
            :: HAS(voters[chosen] & ~reached, 3) -> reached = reached | 8
            :: HAS(voters[chosen] & ~reached, 4) -> reached = reached | 16
            fi
        od;
        holders[chosen] = reached;
        reached = 0;
        chosen++ }
    :: d_step { done < proposed && done < chosen && IS_DONE(done + 1) -> done++ }
    od
}

/* A member catches up slot by slot: it stores the value, and records the watermark later. */
active [MEMBERS] proctype Member()
{
    byte me = _pid - 1;
    byte known, durable;

end:
    do
    :: d_step { known < chosen && known < CHANGES ->
        holders[known] = holders[known] | BIT(me);
        known++;
        knows[known] = knows[known] | BIT(me) }
    :: d_step { durable < known ->
        durable++;
        recorded[durable] = recorded[durable] | BIT(me) }
    od
}

active proctype Checker()
{
end:
    do
    :: d_step { voters[0] != 0 ->
        for (intact : 1 .. ALL) {
            if
            :: IS_PROMISED(intact) ->
                for (s : 0 .. CHANGES) {
                    assert(s >= chosen || (holders[s] & intact) != 0)
                }

                /* A candidate fetches what is recorded as chosen, and needs a quorum for every later slot. */
                watermark = 0;
                for (s : 1 .. CHANGES) {
                    watermark = ((recorded[s] & intact) != 0 -> s : watermark)
                }
                for (s : watermark .. proposed) {
                    assert(IS_QUORUM(intact, voters[s]))
                }
            :: else
            fi
        }
        skip }
    od
}
