// What is proved, for any number of members, ballots and slots, and any α. To trust it, read only Model.dfy and this.
module Theorems {
  import opened Model
  import opened Invariants
  import opened Steps
  import opened Agreement
  import opened Reads

  // `states[i]` is the state before `steps[i]`.
  ghost predicate IsRun(states: seq<State>, steps: seq<Step>) {
    && |states| == |steps| + 1
    && states[0] == Initial(states[0].cluster)
    && (forall i | 0 <= i < |steps| :: Allows(states[i], steps[i]) && states[i + 1] == After(states[i], steps[i]))
  }

  // No two leaders ever count different values for one slot, also across changes of the voters.
  lemma LeadersAgree(states: seq<State>, steps: seq<Step>, i: nat, j: nat, one: Ballot, other: Ballot, slot: Slot)
    requires IsRun(states, steps) && i <= j <= |steps|
    requires one in states[i].leaders && slot < states[i].leaders[one].chosen
    requires other in states[j].leaders && slot < states[j].leaders[other].chosen
    ensures slot < |states[i].leaders[one].log| && slot < |states[j].leaders[other].log|
    ensures states[i].leaders[one].log[slot] == states[j].leaders[other].log[slot]
  {
    hide Allows, After, ReadInvariant;
    RunKeepsInvariants(states, steps, i);
    RunKeepsInvariants(states, steps, j);
    RunKeepsPast(states, steps, i, j);
  }

  // No two members apply different values in one slot, whichever leaders they have them from.
  lemma MembersAgree(states: seq<State>, steps: seq<Step>, i: nat, j: nat)
    requires IsRun(states, steps) && i <= j < |steps|
    requires steps[i].Apply? && steps[j].Apply? && steps[i].slot == steps[j].slot
    ensures steps[i].value == steps[j].value
  {
    LeadersAgree(states, steps, i, j, steps[i].ballot, steps[j].ballot, steps[i].slot);
  }

  // The answer to a read covers every slot that any member had applied when the client called, and so every
  // acknowledged write.
  lemma ReadsAreFresh(states: seq<State>, steps: seq<Step>, apply: nat, call: nat, answer: nat)
    requires IsRun(states, steps) && apply < call < answer < |steps|
    requires steps[apply].Apply? && steps[call].BeginRead?
    requires steps[answer].Answer? && steps[answer].read == |states[call].arrivals|
    ensures steps[apply].slot < steps[answer].slot
  {
    hide After, HasDeposed;
    RunKeepsInvariants(states, steps, apply);
    assert steps[apply].slot < |states[apply].log|;
    RunKeepsPast(states, steps, apply, call);
    RunKeepsInvariants(states, steps, call);
    RunKeepsPast(states, steps, call, answer);
    RunKeepsBarriers(states, steps, answer);
  }

  lemma RunKeepsBarriers(states: seq<State>, steps: seq<Step>, i: nat)
    requires IsRun(states, steps) && i <= |steps|
    ensures BarriersCoverArrivals(states[i])
  {
    hide Allows, After, Invariant, HasDeposed;
    if i > 0 {
      RunKeepsBarriers(states, steps, i - 1);
      RunKeepsInvariants(states, steps, i - 1);
      StepKeepsBarriers(states[i - 1], steps[i - 1]);
    }
  }

  ghost predicate BarriersCoverArrivals(s: State) {
    forall barrier <- s.barriers :: barrier.read in s.arrivals && s.arrivals[barrier.read].chosen <= barrier.slot
  }

  lemma StepKeepsBarriers(s: State, step: Step)
    requires |s.chosenUnder| == |s.log| && Invariant(s) && ReadInvariant(s) && BarriersCoverArrivals(s)
    requires Allows(s, step)
    ensures BarriersCoverArrivals(After(s, step))
  {
    hide Invariant, HasDeposed;
    if step.ReadBarrier? {
      BarrierCoversArrival(s, step.ballot, step.read, step.slot);
    }
  }

  lemma RunKeepsInvariants(states: seq<State>, steps: seq<Step>, i: nat)
    requires IsRun(states, steps) && i <= |steps|
    ensures |states[i].chosenUnder| == |states[i].log| && Invariant(states[i]) && ReadInvariant(states[i])
  {
    hide Allows, After, Invariant, HasDeposed;
    if i == 0 {
      InitialHasInvariant(states[0].cluster);
    } else {
      RunKeepsInvariants(states, steps, i - 1);
      StepKeepsInvariant(states[i - 1], steps[i - 1]);
      StepKeepsReadInvariant(states[i - 1], steps[i - 1]);
    }
  }

  lemma RunKeepsPast(states: seq<State>, steps: seq<Step>, i: nat, j: nat)
    requires IsRun(states, steps) && i <= j <= |steps|
    ensures KeepsPast(states[i], states[j])
  {
    hide Allows, After, Invariant, HasDeposed;
    if i < j {
      RunKeepsPast(states, steps, i, j - 1);
      RunKeepsInvariants(states, steps, j - 1);
      StepKeepsPast(states[j - 1], steps[j - 1]);
    }
  }

  ghost predicate KeepsPast(s: State, later: State) {
    && s.log <= later.log
    && (forall read <- s.arrivals :: read in later.arrivals && later.arrivals[read] == s.arrivals[read])
    && (forall read <- later.arrivals | read !in s.arrivals :: |s.log| <= later.arrivals[read].chosen)
  }

  lemma StepKeepsPast(s: State, step: Step)
    requires Allows(s, step) && |s.arrivals| !in s.arrivals
    ensures KeepsPast(s, After(s, step))
  {}
}
