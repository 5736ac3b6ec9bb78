using System.Net;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// A fixed number of places for connections. A full table takes one from anonymous callers first, and then from its
/// largest user. A connection counts for its address until it signs in. Thread-safe.
/// </summary>
internal sealed class ConnectionTable(int capacity)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(bool IsUser, string Name), LinkedList<Place>> _byCaller = [];
    private int _count;
    private int _anonymousCount;

    /// <summary>Returns a place, or null if the table is full and the address has its part of it.</summary>
    /// <param name="remote">The client.</param>
    /// <param name="close">Closes the connection if it loses its place. It must not block.</param>
    /// <param name="maySignIn">
    /// Whether the connection may be a user's. It then also evicts the oldest anonymous one of its own address.
    /// </param>
    public Place? TryAdd(EndPoint? remote, Action close, bool maySignIn = false)
    {
        var place = new Place(this, close) { Caller = (false, $"{(DualStack.Unmap(remote) as IPEndPoint)?.Address}") };
        Place? evicted = null;
        lock (_gate)
        {
            if (_count >= capacity && (evicted = FindEvicted(place, maySignIn)) is null)
            {
                return null;
            }

            evicted?.Leave();
            place.Enter();
        }

        evicted?.Close();
        return place;
    }

    private Place? FindEvicted(Place added, bool maySignIn)
    {
        var takesFromAnonymous = Fairness.ExceedsAnonymousPart(_anonymousCount, capacity);
        var (caller, places) = _byCaller.MaxBy(other => (takesFromAnonymous && !other.Key.IsUser, other.Value.Count));
        if (maySignIn && !caller.IsUser)
        {
            return places.First!.Value;
        }

        var held = _byCaller.GetValueOrDefault(added.Caller)?.Count ?? 0;
        return places.Count > held + 1 ? places.Last!.Value : null;
    }

    /// <summary>The place of one connection. Dispose it when the connection ends.</summary>
    internal sealed class Place(ConnectionTable table, Action close) : IDisposable
    {
        private LinkedListNode<Place>? _node;

        public (bool IsUser, string Name) Caller { get; set; }

        /// <summary>Makes the connection count for a user.</summary>
        public void SignIn(string user)
        {
            lock (table._gate)
            {
                if (_node is not null)
                {
                    Leave();
                    Caller = (true, user);
                    Enter();
                }
            }
        }

        public void Dispose()
        {
            lock (table._gate)
            {
                Leave();
            }
        }

        internal void Close() => close();

        internal void Enter()
        {
            if (!table._byCaller.TryGetValue(Caller, out var places))
            {
                table._byCaller.Add(Caller, places = []);
            }

            _node = places.AddLast(this);
            Count(1);
        }

        internal void Leave()
        {
            if (_node?.List is not { } places)
            {
                return;
            }

            places.Remove(_node);
            _node = null;
            Count(-1);
            if (places.Count == 0)
            {
                table._byCaller.Remove(Caller);
            }
        }

        private void Count(int added)
        {
            table._count += added;
            table._anonymousCount += Caller.IsUser ? 0 : added;
        }
    }
}
