namespace PaxosStore.Api.Common;

/// <summary>
/// Runs long work on a few threads of its own, so that small requests never wait behind it. Callers take turns. A
/// request occupies a thread from <see cref="WaitAsync"/> to its next wait, so a slow client cannot block the queue.
/// </summary>
/// <remarks>Each waiting request is charged to the memory account, which bounds the queue.</remarks>
internal sealed class FairQueue(string name, int maxThreads)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, LinkedList<TaskCompletionSource>> _byCaller = [];
    private readonly Queue<string> _turns = new();
    private int _threads;

    /// <summary>Completes on a thread of the queue when it is the caller's turn.</summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public async Task WaitAsync(string caller, CancellationToken cancellation)
    {
        // The caller's continuation runs on the thread that completes this task.
        var turn = new LinkedListNode<TaskCompletionSource>(new TaskCompletionSource());
        Enqueue(caller, turn);
        try
        {
            await turn.Value.Task.WaitAsync(cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_gate)
            {
                turn.List?.Remove(turn);
            }

            throw;
        }
    }

    private void Enqueue(string caller, LinkedListNode<TaskCompletionSource> turn)
    {
        lock (_gate)
        {
            if (!_byCaller.TryGetValue(caller, out var waiting))
            {
                _byCaller.Add(caller, waiting = []);
                _turns.Enqueue(caller);
            }

            waiting.AddLast(turn);
            if (_threads == maxThreads)
            {
                return;
            }

            _threads++;
        }

        // Starting a thread waits for it. The turn would often come before the caller waits, and run on its thread.
        ThreadPool.UnsafeQueueUserWorkItem(static queue => queue.StartThread(), this, preferLocal: false);
    }

    private void StartThread() => new Thread(Serve) { IsBackground = true, Name = name }.UnsafeStart();

    private void Serve()
    {
        while (TakeNext() is { } turn)
        {
            turn.SetResult();
        }
    }

    /// <summary>Returns the next request, or null if the thread must end.</summary>
    private TaskCompletionSource? TakeNext()
    {
        lock (_gate)
        {
            while (_turns.TryDequeue(out var caller))
            {
                var waiting = _byCaller[caller];
                if (waiting.First is { } first)
                {
                    waiting.RemoveFirst();
                    _turns.Enqueue(caller);
                    return first.Value;
                }

                _byCaller.Remove(caller);
            }

            _threads--;
            return null;
        }
    }
}
