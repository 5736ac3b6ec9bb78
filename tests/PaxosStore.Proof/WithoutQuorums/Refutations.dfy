// Shows that each theorem needs the quorums. This file verifies only with a model in which every set of members is a
// quorum: each lemma builds a run of that model, takes one theorem at its word, and arrives at a contradiction.
module Refutations {
  import opened Model
  import opened Theorems

  const A := Commands(1)
  const B := Commands(2)

  lemma LeadersDisagree()
    ensures false
  {
    var states, steps := CountTwoValues(0);
    LeadersAgree(states, steps, |steps|, |steps|, 1, 2, 0);
  }

  lemma MembersDisagree()
    ensures false
  {
    var states, steps := CountTwoValues(0);
    states, steps := Take(states, steps, Apply(1, 0, A));
    states, steps := Take(states, steps, Apply(2, 0, B));
    MembersAgree(states, steps, |steps| - 2, |steps| - 1);
  }

  lemma ReadIsStale()
    ensures false
  {
    var states, steps := CountTwoValues(1);
    var apply := |steps|;
    states, steps := Take(states, steps, Apply(2, 1, B));
    states, steps := Take(states, steps, BeginRead);
    states, steps := Take(states, steps, ReadBarrier(1, 0, 1));
    assert Barrier(0, 1) in states[|steps|].barriers;
    states, steps := Take(states, steps, Answer(0, 1));
    ReadsAreFresh(states, steps, apply, apply + 1, apply + 3);
  }

  // Ballot 1 counts A in slot 0, and then ballot 2 counts B in the given slot. No acceptor has said a word.
  lemma CountTwoValues(slot: Slot) returns (states: seq<State>, steps: seq<Step>)
    requires slot <= 1
    ensures IsRun(states, steps) && states[|steps|].arrivals == map[]
    ensures var leaders := states[|steps|].leaders;
      && 1 in leaders && leaders[1] == Leadership([A], 0, 0, 1)
      && 2 in leaders && leaders[2] == Leadership([A][..slot] + [B], slot, slot, slot + 1)
  {
    states, steps := CountFirstValue();
    states, steps := Take(states, steps, Lead(2, slot, []));
    assert states[|steps|].leaders[2] == Leadership([A][..slot], slot, slot, slot);
    states, steps := Take(states, steps, Accept(2, slot, B));
    states, steps := Take(states, steps, Count(2));
  }

  lemma CountFirstValue() returns (states: seq<State>, steps: seq<Step>)
    ensures IsRun(states, steps) && states[|steps|].arrivals == map[] && states[|steps|].log == [A]
    ensures states[|steps|].leaders == map[1 := Leadership([A], 0, 0, 1)]
  {
    states, steps := [Initial(Cluster(Configuration(0, {0, 1, 2}), 1))], [];
    states, steps := Take(states, steps, Lead(1, 0, []));
    assert states[|steps|].log[..0] + [] == [] && [] + [A] == [A];
    assert states[|steps|].leaders == map[1 := Leadership([], 0, 0, 0)];
    states, steps := Take(states, steps, Accept(1, 0, A));
    assert states[|steps|].leaders == map[1 := Leadership([A], 0, 0, 0)];
    states, steps := Take(states, steps, Count(1));
  }

  lemma Take(states: seq<State>, steps: seq<Step>, step: Step) returns (later: seq<State>, more: seq<Step>)
    requires IsRun(states, steps) && Allows(states[|steps|], step)
    ensures IsRun(later, more) && more == steps + [step] && later == states + [After(states[|steps|], step)]
  {
    hide Allows, After;
    later, more := states + [After(states[|steps|], step)], steps + [step];
  }
}
