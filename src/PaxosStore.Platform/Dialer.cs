using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Platform;

/// <summary>
/// Dials the addresses of a name side by side (RFC 8305), so that a dead address can't use up the caller's deadline.
/// </summary>
/// <remarks>
/// The client references no project of the server, so it compiles this file too. The type is internal, so that a
/// program can reference both assemblies.
/// </remarks>
internal static class Dialer
{
    /// <summary>The head start of each attempt over the next one.</summary>
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>The sockets that one dial may hold. The oldest attempt is cancelled for a further one.</summary>
    public const int MaxOpenAttempts = 4;

    private static readonly Resolver SystemResolver = new(Dns.GetHostAddressesAsync, TimeProvider.System);

    /// <summary>Serves as a <see cref="SocketsHttpHandler.ConnectCallback"/>.</summary>
    public static async ValueTask<Stream> OpenStreamAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellation
    )
    {
        var target = context.DnsEndPoint;
        var socket = await ConnectAsync(target.Host, target.Port, cancellation).ConfigureAwait(false);
        return new NetworkStream(socket, ownsSocket: true);
    }

    /// <summary>Returns the addresses of a name, or the address that the text spells.</summary>
    public static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation) =>
        IPAddress.TryParse(host, out var address)
            ? [address]
            : await SystemResolver.ResolveAsync(host, cancellation).ConfigureAwait(false);

    /// <summary>Opens a TCP connection to a name or an address.</summary>
    /// <exception cref="SocketException">The name does not resolve, or every address has failed.</exception>
    public static async Task<Socket> ConnectAsync(string host, int port, CancellationToken cancellation)
    {
        var addresses = await ResolveAsync(host, cancellation).ConfigureAwait(false);
        return await ConnectAsync(addresses, port, cancellation).ConfigureAwait(false);
    }

    /// <summary>Opens a TCP connection to the first address that accepts it.</summary>
    /// <exception cref="SocketException">Every address has failed.</exception>
    public static Task<Socket> ConnectAsync(IPAddress[] addresses, int port, CancellationToken cancellation) =>
        RaceAsync(
            addresses,
            (address, lost) => ConnectOneAsync(address, port, lost),
            TimeProvider.System,
            cancellation
        );

    /// <summary>Returns the result of the first attempt that succeeds, and cancels or disposes the others.</summary>
    /// <param name="addresses">The addresses in the resolver's order.</param>
    /// <param name="attempt">Tries one address, and throws a <see cref="SocketException"/> if that fails.</param>
    /// <param name="time">Measures the <see cref="AttemptDelay"/>.</param>
    /// <param name="cancellation">Ends all attempts.</param>
    /// <exception cref="SocketException">Every address has failed.</exception>
    public static async Task<T> RaceAsync<T>(
        IPAddress[] addresses,
        Func<IPAddress, CancellationToken, Task<T>> attempt,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var waiting = new Queue<IPAddress>(Interleave(addresses));
        var open = new List<Attempt<T>>();
        var errors = new List<SocketException>();
        try
        {
            while (waiting.Count + open.Count > 0)
            {
                if (waiting.TryDequeue(out var address))
                {
                    if (open.Count == MaxOpenAttempts)
                    {
                        _ = AbandonAsync(open[0]);
                        open.RemoveAt(0);
                    }

                    var lost = new CancellationTokenSource();
                    open.Add(new Attempt<T>(attempt(address, lost.Token), lost));
                }

                var maxWait = waiting.Count > 0 ? AttemptDelay : Timeout.InfiniteTimeSpan;
                Task any = Task.WhenAny(open.Select(other => other.Result));
                await any.WaitAsync(maxWait, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                if (open.Find(other => other.Result.IsCompleted) is not { } ended)
                {
                    continue;
                }

                open.Remove(ended);
                ended.Lost.Dispose();
                try
                {
                    return await ended.Result.ConfigureAwait(false);
                }
                catch (SocketException e)
                {
                    errors.Add(e);
                }
            }
        }
        finally
        {
            foreach (var loser in open)
            {
                _ = AbandonAsync(loser);
            }
        }

        throw errors.MinBy(IsAboutThisMachine) ?? new SocketException((int)SocketError.HostNotFound);
    }

    /// <summary>Alternates between the address families, beginning with the one that the resolver prefers.</summary>
    private static IEnumerable<IPAddress> Interleave(IPAddress[] addresses) =>
        addresses
            .Select(address => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address)
            .Distinct()
            .GroupBy(address => address.AddressFamily)
            .SelectMany(family => family.Select((address, rank) => (Address: address, Rank: rank)))
            .OrderBy(entry => entry.Rank)
            .Select(entry => entry.Address);

    /// <summary>A machine without IPv6 fails so at each such address. Any other error says more.</summary>
    private static bool IsAboutThisMachine(SocketException error) =>
        error.SocketErrorCode
            is SocketError.AddressFamilyNotSupported
                or SocketError.AddressNotAvailable
                or SocketError.NetworkUnreachable;

    private static async Task<Socket> ConnectOneAsync(IPAddress address, int port, CancellationToken cancellation)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.NoDelay = true;
            await socket.ConnectAsync(address, port, cancellation).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Cancels an attempt. It may succeed all the same, and then nobody else would close its socket.</summary>
    private static async Task AbandonAsync<T>(Attempt<T> attempt)
    {
        using var lost = attempt.Lost;
        await lost.CancelAsync().ConfigureAwait(false);
        await ((Task)attempt.Result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.Result.IsCompletedSuccessfully && await attempt.Result.ConfigureAwait(false) is IDisposable result)
        {
            result.Dispose();
        }
    }

    /// <summary>
    /// Lets a lookup outlive its caller, and gives its answer to later callers whose own lookup is slow (RFC 8767).
    /// With a dead name server, every lookup may take longer than a caller waits.
    /// </summary>
    /// <param name="lookUp">Asks the name servers.</param>
    /// <param name="time">Measures the <see cref="StaleDelay"/>.</param>
    internal sealed class Resolver(Func<string, Task<IPAddress[]>> lookUp, TimeProvider time)
    {
        /// <summary>How long a caller waits for a new answer if there is an older one.</summary>
        public static readonly TimeSpan StaleDelay = TimeSpan.FromMilliseconds(500);

        /// <summary>How long an answer may stand in. After that, another host may have its addresses.</summary>
        public static readonly TimeSpan MaxStaleAge = TimeSpan.FromSeconds(30);

        private const int MaxNames = 256;

        private readonly Dictionary<string, Entry> _names = [];

        /// <summary>Returns the addresses of a name.</summary>
        /// <exception cref="SocketException">The name does not resolve.</exception>
        public async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation)
        {
            var (lookup, _, stale) = GetOrStartLookup(host);
            var maxWait = stale is null ? Timeout.InfiniteTimeSpan : StaleDelay;
            Task wait = lookup.WaitAsync(maxWait, time, cancellation);
            await wait.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            return await (stale is null || lookup.IsCompleted ? lookup : stale).ConfigureAwait(false);
        }

        private Entry GetOrStartLookup(string host)
        {
            lock (_names)
            {
                var last = _names.GetValueOrDefault(host);
                if (last is { Lookup.IsCompleted: false })
                {
                    return last;
                }

                if (last is null && _names.Count == MaxNames)
                {
                    _names.Clear();
                }

                var isUsable =
                    last is { Lookup.IsCompletedSuccessfully: true }
                    && time.GetElapsedTime(last.StartedAt) < MaxStaleAge;
                return _names[host] = new Entry(lookUp(host), time.GetTimestamp(), isUsable ? last!.Lookup : null);
            }
        }

        private sealed record Entry(Task<IPAddress[]> Lookup, long StartedAt, Task<IPAddress[]>? Stale);
    }

    private sealed record Attempt<T>(Task<T> Result, CancellationTokenSource Lost);
}
