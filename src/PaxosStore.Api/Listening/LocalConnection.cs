using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>
/// The connection of a caller in this process. It carries no bytes, but it has an account and a user, and the member
/// closes it for the same reasons as any other. It ends when it is closed and its last call has ended.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Calls may still ask for the token, which owns no timer.")]
internal sealed class LocalConnection : ConnectionContext, IConnectionLifetimeFeature, IDuplexPipe
{
    private readonly CancellationTokenSource _aborted = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ConnectionAccount? _account;
    private int _calls;
    private volatile bool _isClosed;

    /// <param name="user">The user whose permissions the calls get; null or empty for none.</param>
    public LocalConnection(string? user)
    {
        Transport = this;
        ConnectionClosed = _aborted.Token;
        Features.Set<IConnectionLifetimeFeature>(this);

        // The store would take an empty name for the member itself, and grant full access.
        if (!string.IsNullOrEmpty(user))
        {
            User = user;
            Features.Set(new ConnectionUser(user));
        }
    }

    /// <summary>Gets the user whose permissions the calls get, or null.</summary>
    public string? User { get; }

    public override string ConnectionId { get; set; } = "local";

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new ConnectionItems();

    public override IDuplexPipe Transport { get; set; }

    /// <summary>Gets whether the member had the memory for the connection.</summary>
    public bool IsAdmitted => _account is not null;

    public ConnectionAccount Account => _account ?? throw new InvalidOperationException("The member has refused it.");

    PipeReader IDuplexPipe.Input => PipeReader.Create(Stream.Null);

    PipeWriter IDuplexPipe.Output => PipeWriter.Create(Stream.Null);

    /// <summary>Counts a call until <see cref="EndCall"/>. Returns false if the connection takes no more.</summary>
    public bool TryBeginCall()
    {
        Interlocked.Increment(ref _calls);
        if (!_isClosed)
        {
            return true;
        }

        EndCall();
        return false;
    }

    public void EndCall()
    {
        if (Interlocked.Decrement(ref _calls) == 0 && _isClosed)
        {
            _ended.TrySetResult();
        }
    }

    /// <summary>Refuses new calls, and lets the open ones finish.</summary>
    public void Close()
    {
        Interlocked.Increment(ref _calls);
        _isClosed = true;
        EndCall();
    }

    /// <summary>Also cancels the open calls. They end on the thread pool, because the learner may call this.</summary>
    public override void Abort(ConnectionAbortedException abortReason)
    {
        Close();
        _ = _aborted.CancelAsync();
    }

    /// <summary>Takes the account that the member has opened, and completes when the connection has ended.</summary>
    public Task RunAsync()
    {
        _account = Features.GetRequiredFeature<ConnectionAccount>();
        return _ended.Task;
    }
}
