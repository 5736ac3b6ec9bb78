using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Disk.History;

/// <summary>The services that a <see cref="HistoryWorker"/> needs from a running or a simulated member.</summary>
internal interface IHistoryHost
{
    /// <inheritdoc cref="MemberSettings.HistoryBytes"/>
    long MaxBytes { get; }

    /// <inheritdoc cref="MemberSettings.HistoryRetention"/>
    TimeSpan Retention { get; }

    /// <summary>The time since the member started.</summary>
    TimeSpan Elapsed { get; }

    /// <summary>The applied state.</summary>
    KvView View { get; }

    /// <summary>Whether the replay is over, so that <see cref="View"/> shows the cluster's present history.</summary>
    bool HasCaughtUp { get; }

    /// <summary>Returns the other voters that answer.</summary>
    IReadOnlyList<MemberId> GetPeers();

    /// <summary>Returns a random number for the name of a file.</summary>
    ulong CreateId();

    void Send(Outgoing message);

    /// <summary>Asks for a call of <see cref="HistoryWorker.Step"/>. It must not block.</summary>
    void Wake();
}
