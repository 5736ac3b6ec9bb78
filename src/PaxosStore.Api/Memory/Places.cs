using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// A fixed number of places, for which large reads or TLS handshakes wait. Without them:
/// <list type="number">
/// <item>500 clients list the same keys at once, and their buffers fill the memory account.</item>
/// <item>Each further list evicts a half-sent one, with the watches and renewals on its connection.</item>
/// <item>The evicted clients reconnect and list again.</item>
/// </list>
/// A caller waits while it holds as many places as are free, and waiting flows take turns. While anybody waits, a
/// holder whose client has used up the <see cref="Timeout"/> loses its places.
/// </summary>
/// <remarks>It is thread-safe. Whoever waits is charged to the memory account, which bounds the lines.</remarks>
/// <param name="memory">The account, whose size decides the number of places.</param>
/// <param name="nextTick">Completes when the clients have had another <see cref="Tick"/> to send or to read.</param>
internal sealed class Places(MemoryAccount memory, Func<Task> nextTick)
{
    /// <summary>The memory that one place stands for.</summary>
    public const int PlaceBytes = MemoryFactors.HandshakeBytes;

    /// <summary>The total time for which a holder may wait for its client.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly HashSet<Ticket> _holders = [];
    private readonly Dictionary<string, Usage> _byCaller = [];
    private readonly Dictionary<string, Usage> _byOperation = [];
    private readonly Dictionary<Flow, LinkedListNode<LinkedList<Ticket>>> _lines = [];
    private readonly LinkedList<LinkedList<Ticket>> _turns = [];
    private volatile int _held;
    private bool _isTicking;

    /// <summary>Gets the number of places. Together they stand for up to a quarter of the account.</summary>
    public int Count => (int)Math.Clamp(memory.CapacityBytes / 4 / PlaceBytes, 16, 1_024);

    /// <summary>Gets whether anybody could have to wait. It takes no lock.</summary>
    public bool AreScarce => _held >= Count / 2;

    public int WaitingCount { get; private set; }

    // A reply can turn out far larger than all places. If it counted in full, its caller could stop all the others.
    private int FreeCount => Count - _byCaller.Values.Sum(usage => Math.Min(usage.Places, Count / 2));

    /// <summary>
    /// Waits for a tick, and then behind the work in the thread pool. A client's answer may be among that work, so a
    /// busy or paused member counts fewer ticks instead of blaming the client.
    /// </summary>
    public static async Task WaitForTickAsync()
    {
        await Task.Delay(Tick);
        await Task.Yield();
    }

    /// <summary>Completes when the ticket has its places. Call <see cref="Leave"/> in any case.</summary>
    public Task EnterAsync(Ticket ticket)
    {
        lock (_gate)
        {
            if (MayEnter(ticket.Flow, FreeCount))
            {
                Admit(ticket);
                return Task.CompletedTask;
            }

            if (!_lines.TryGetValue(ticket.Flow, out var line))
            {
                _lines.Add(ticket.Flow, line = _turns.AddLast(new LinkedList<Ticket>()));
            }

            WaitingCount++;
            ticket.InLine = line.Value.AddLast(ticket);
            ticket.Admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return ticket.Admitted.Task;
        }
    }

    /// <summary>Takes the places for memory that is already in use, whether they are free or not.</summary>
    public void Hold(Ticket ticket, long bytes)
    {
        var places = (int)((bytes + PlaceBytes - 1) / PlaceBytes);
        if (places == ticket.Places)
        {
            return;
        }

        lock (_gate)
        {
            if (!ticket.HasLeft)
            {
                SetPlaces(ticket, places);
                AdmitWaiting();
            }
        }
    }

    /// <summary>Ends a wait, or gives up the places for good. A second call does nothing.</summary>
    public void Leave(Ticket ticket)
    {
        lock (_gate)
        {
            ticket.HasLeft = true;
            LeaveLine(ticket);
            SetPlaces(ticket, 0);
            AdmitWaiting();
        }
    }

    /// <summary>Counts one tick against the holders who wait for a client. Returns whether to go on.</summary>
    public bool OnTick()
    {
        List<Ticket> overdue = [];
        bool hasHolders;
        lock (_gate)
        {
            foreach (var ticket in _holders.Where(ticket => ticket.WaitsForClient()))
            {
                ticket.Waited += Tick;
                if (ticket.Waited >= Timeout && WaitingCount > 0 && !ticket.IsOverdue)
                {
                    ticket.IsOverdue = true;
                    overdue.Add(ticket);
                }
            }

            hasHolders = _isTicking = _holders.Count > 0;
        }

        overdue.ForEach(ticket => ticket.OnOverdue());
        return hasHolders;
    }

    private static void Add(Dictionary<string, Usage> table, string key, Usage change)
    {
        var before = table.GetValueOrDefault(key);
        if (before.Tickets + change.Tickets == 0)
        {
            table.Remove(key);
        }
        else
        {
            table[key] = new Usage(before.Places + change.Places, before.Tickets + change.Tickets);
        }
    }

    // The size of a reply is unknown before its read, so a read counts as large while another one of its operation
    // holds a place. Pings and small gets thus pass a crowd of lists.
    private bool MayEnter(Flow flow, int free) =>
        !_byOperation.ContainsKey(flow.Operation)
        || Fairness.Admits(_byCaller.GetValueOrDefault(flow.Caller).Places, free);

    // A ticket begins with the average of its operation. With one place each, the end of one reply of 8 MB would let
    // dozens of such reads begin.
    private void Admit(Ticket ticket)
    {
        var usage = _byOperation.GetValueOrDefault(ticket.Flow.Operation);
        SetPlaces(ticket, usage.Tickets == 0 ? 1 : usage.Places / usage.Tickets);
    }

    private void AdmitWaiting()
    {
        while (WaitingCount > 0 && FindNextLine(FreeCount) is { } line)
        {
            var next = line.Value.First!.Value;
            _turns.Remove(line);
            _turns.AddLast(line);
            LeaveLine(next);
            Admit(next);
            next.Admitted!.SetResult();
        }
    }

    private LinkedListNode<LinkedList<Ticket>>? FindNextLine(int free)
    {
        var line = _turns.First;
        while (line is not null && !MayEnter(line.Value.First!.Value.Flow, free))
        {
            line = line.Next;
        }

        return line;
    }

    private void LeaveLine(Ticket ticket)
    {
        if (ticket.InLine?.List is not { } tickets)
        {
            return;
        }

        WaitingCount--;
        tickets.Remove(ticket.InLine);
        if (tickets.Count == 0 && _lines.Remove(ticket.Flow, out var line))
        {
            _turns.Remove(line);
        }
    }

    private void SetPlaces(Ticket ticket, int places)
    {
        var change = new Usage(places - ticket.Places, Math.Sign(places) - Math.Sign(ticket.Places));
        Add(_byCaller, ticket.Flow.Caller, change);
        Add(_byOperation, ticket.Flow.Operation, change);
        _held += change.Places;
        ticket.Places = places;
        if (places == 0)
        {
            _holders.Remove(ticket);
        }
        else if (_holders.Add(ticket) && !_isTicking)
        {
            // The ticks must not run in the context of this request, which would pay for their time.
            _isTicking = true;
            ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.TickAsync(), this, preferLocal: false);
        }
    }

    private async Task TickAsync()
    {
        do
        {
            await nextTick();
        } while (OnTick());
    }

    /// <summary>One read or handshake. Only <see cref="Api.Places"/> changes it.</summary>
    /// <param name="flow">The caller and its operation.</param>
    /// <param name="waitsForClient">Returns whether only the client keeps the work from ending.</param>
    /// <param name="onOverdue">Makes the holder leave, now or soon. It must not block.</param>
    internal sealed class Ticket(Flow flow, Func<bool> waitsForClient, Action<Ticket> onOverdue)
    {
        public Flow Flow => flow;

        public TaskCompletionSource? Admitted { get; set; }

        public LinkedListNode<Ticket>? InLine { get; set; }

        public int Places { get; set; }

        public TimeSpan Waited { get; set; }

        public bool IsOverdue { get; set; }

        public bool HasLeft { get; set; }

        public bool WaitsForClient() => waitsForClient();

        public void OnOverdue() => onOverdue(this);
    }

    private readonly record struct Usage(int Places, int Tickets);
}
