using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv;

/// <summary>Sees the state between the steps of a batch, and changes nothing.</summary>
internal interface IApplyObserver
{
    /// <summary>The batch is about to compact the history under pressure, and to end the overdue leases.</summary>
    void OnExpiring(KvState state);

    /// <summary>That step is over.</summary>
    void OnExpired(KvState state);

    /// <summary>A command is about to run.</summary>
    void OnApplying(KvState state);

    /// <summary>That command has run.</summary>
    void OnApplied(KvState state, KvCommand command, AppliedCommand applied);
}
