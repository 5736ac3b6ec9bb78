using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using PaxosStore.Api;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Client.Transport;

namespace PaxosStore.Embedded;

/// <summary>
/// Runs a unary call on the caller's thread until the member has to wait, and then keeps the two apart.
/// </summary>
/// <remarks>
/// The member may finish a call on a thread that is not free for the application: a thread of slow requests holds a
/// turn that other callers wait for, and a thread of the pool may be in the middle of an actor. An application that
/// blocks in its continuation would stop those. So a call that has waited always continues as a new work item.
/// </remarks>
internal sealed class UnaryCall : TaskCompletionSource<DirectReply>
{
    private readonly ValueTask<DirectReply> _serving;
    private readonly CancellationTokenSource _end;

    private UnaryCall(ValueTask<DirectReply> serving, CancellationTokenSource end)
        : base(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        _serving = serving;
        _end = end;
    }

    /// <summary>Serves a call that has begun on a connection, and returns the reply.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "The member may still use the token. It owns no timer.")]
    [SuppressMessage("Reliability", "CA2012", Justification = "Each path consumes the result once.")]
    public static ValueTask<DirectReply> RunAsync(
        DirectChannel.Link link,
        DirectRequest request,
        CancellationToken cancellation
    )
    {
        var end = new CancellationTokenSource();
        if (cancellation.IsCancellationRequested)
        {
            end.Cancel();
        }

        var serving = WithoutContext((link, request, end), static call =>
            call.link.Server.ServeAsync(call.link.Connection, call.request, call.end.Token)
        );
        return serving.IsCompleted
            ? serving
            : new UnaryCall(serving, end).WaitAsync(link.Connection.ConnectionClosed, cancellation);
    }

    /// <inheritdoc cref="DirectServer.RequestBarrier"/>
    public static EarlyBarrier? RequestBarrier(DirectChannel.Link link, CancellationToken cancellation) =>
        WithoutContext((link, cancellation), static read => read.link.Server.RequestBarrier(read.cancellation));

    /// <summary>
    /// The member's awaits would return to the caller's context, such as a window's thread or an actor's mailbox. A
    /// caller that blocks there for the result would wait forever.
    /// </summary>
    private static TResult WithoutContext<TState, TResult>(TState state, Func<TState, TResult> enter) =>
        SynchronizationContext.Current is null && TaskScheduler.Current == TaskScheduler.Default
            ? enter(state)
            : HideContext(state, enter);

    private static TResult HideContext<TState, TResult>(TState state, Func<TState, TResult> enter)
    {
        var context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            // Only a task of its own hides the caller's scheduler.
            var start = new Task<TResult>(() => enter(state));
            start.RunSynchronously(TaskScheduler.Default);
            return start.Result;
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    /// <summary>Ends at once when a token is cancelled, also if the member is slow to notice.</summary>
    private async ValueTask<DirectReply> WaitAsync(CancellationToken closed, CancellationToken cancellation)
    {
        using var onClosed = closed.UnsafeRegister(static call => ((UnaryCall)call!).End(Failure.BrokenOff()), this);
        using var onCanceled = cancellation.UnsafeRegister(
            static (call, token) => ((UnaryCall)call!).End(new OperationCanceledException(token)),
            this
        );
        _serving.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(OnServed);
        return await Task.ConfigureAwait(false);
    }

    private void OnServed()
    {
        try
        {
            TrySetResult(_serving.Result);
        }
        catch (Exception e)
        {
            TrySetException(e);
        }
    }

    private void End(Exception reason)
    {
        TrySetException(reason);
        _ = _end.CancelAsync();
    }
}
