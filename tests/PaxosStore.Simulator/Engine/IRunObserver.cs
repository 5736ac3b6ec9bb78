using PaxosStore.Consensus;
using PaxosStore.Node;

namespace PaxosStore.Simulator;

/// <summary>Sees the members of a run, and also its clients' linearizable reads.</summary>
internal interface IRunObserver : IPaxosObserver
{
    /// <param name="call">Tells this read from all others.</param>
    void OnReadCalled(object call);

    /// <param name="call">The object that <see cref="OnReadCalled"/> has got.</param>
    /// <param name="applied">The last slot of the state that has given the answer.</param>
    void OnReadAnswered(object call, Slot applied);
}
