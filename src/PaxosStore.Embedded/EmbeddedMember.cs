using System.Diagnostics.CodeAnalysis;
using PaxosStore.Node;

namespace PaxosStore.Embedded;

/// <summary>
/// The member that runs in this process, in an ActorSystem of its own. An instance that
/// <see cref="EmbeddedOptions.Members"/> does not name has this object too; see <see cref="IsClient"/>.
/// </summary>
/// <remarks>
/// <para>
/// The member starts before the other hosted services, and stops after them. The host's configuration of Akka does not
/// reach it. A member on an old copy of its directory fails, and replaces itself at its next start.
/// </para>
/// <para>
/// A call runs on the caller's thread until it has to wait, and then on the thread pool, which the member does not
/// configure. So a serializable read usually returns a completed task. Keys and values are copied in both directions.
/// The host's HTTP metrics and spans omit these calls.
/// </para>
/// <para>
/// The package hides its protobuf types from the compiler, so it works beside other etcd clients, such as dotnet-etcd.
/// </para>
/// </remarks>
public sealed class EmbeddedMember : IAsyncDisposable, IDisposable
{
    [SuppressMessage("Usage", "CA2213", Justification = "The host disposes this object twice, and no timer runs.")]
    private readonly CancellationTokenSource _disposed = new();

    /// <param name="role">The member, which this object then owns, or the client.</param>
    /// <param name="stopping">Cancelled when the host begins to stop.</param>
    internal EmbeddedMember(IInstanceRole role, CancellationToken stopping)
    {
        Role = role;
        Ready = role.Ready.WaitAsync(stopping).WaitAsync(_disposed.Token);
    }

    /// <summary>
    /// Completes when this instance first reaches a majority of the cluster, and is cancelled if the host stops before
    /// that. Host startup does not wait for this task.
    /// </summary>
    public Task Ready { get; }

    /// <summary>
    /// Completes, with the reason, when the member has failed, for example on a disk error. A client never fails.
    /// </summary>
    public Task<string> Failed => Role.Failed;

    /// <summary>
    /// Whether this instance runs no member, and calls those of <see cref="EmbeddedOptions.Members"/> over the network.
    /// </summary>
    public bool IsClient => Local is null;

    internal IInstanceRole Role { get; }

    /// <summary>The member, or null on a client.</summary>
    internal LocalMember? Local => Role as LocalMember;

    /// <summary>The member behind the API.</summary>
    internal PaxosMember Engine => Local?.Engine ?? throw new InvalidOperationException("This instance is a client.");

    /// <summary>Hands over leadership, stops the member and releases its directory. The host calls this.</summary>
    public async ValueTask DisposeAsync()
    {
        var stopped = Local?.DisposeAsync().AsTask() ?? Task.CompletedTask;
        await Task.WhenAll(stopped, _disposed.CancelAsync()).ConfigureAwait(false);
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();
}
