using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>Keeps thousands of leases alive on one member, over twenty streams.</summary>
internal sealed class ManyLeases(MemberProcess member, int ttl) : IDisposable
{
    private const int Streams = 20;
    private readonly MemberClient[] _clients =
    [
        .. Enumerable.Range(0, 4).Select(i => new MemberClient($"leases{i}", member.ClientUrl)),
    ];
    private readonly List<long> _leases = [];

    /// <summary>Grants <paramref name="count"/> leases.</summary>
    public Task GrantAsync(int count) =>
        Task.WhenAll(
            Enumerable
                .Range(0, 200)
                .Select(async worker =>
                {
                    for (var i = worker; i < count; i += 200)
                    {
                        var lease = (
                            await _clients[worker % _clients.Length]
                                .Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = ttl })
                        ).ID;
                        lock (_leases)
                        {
                            _leases.Add(lease);
                        }
                    }
                })
        );

    /// <summary>
    /// Renews all leases round after round, each round lasting at least <paramref name="minRoundDuration"/>. Fails if a
    /// lease has expired. Returns the number of renewals.
    /// </summary>
    public async Task<long> KeepAliveAsync(TimeSpan duration, TimeSpan minRoundDuration) =>
        (
            await Task.WhenAll(
                Enumerable
                    .Range(0, Streams)
                    .Select(stream => Task.Run(() => KeepAliveOnStreamAsync(stream, duration, minRoundDuration)))
            )
        ).Sum();

    /// <summary>Returns the number of leases that the member has.</summary>
    public async Task<int> CountAsync() =>
        (await _clients[0].Lease.LeaseLeasesAsync(new LeaseLeasesRequest())).Leases.Count;

    public void Dispose() => Array.ForEach(_clients, c => c.Dispose());

    private async Task<long> KeepAliveOnStreamAsync(int stream, TimeSpan duration, TimeSpan minRoundDuration)
    {
        var own = _leases.Where((_, i) => i % Streams == stream).ToArray();
        using var call = _clients[stream % _clients.Length].Lease.LeaseKeepAlive();
        var kept = 0L;
        for (var stopwatch = Stopwatch.StartNew(); stopwatch.Elapsed < duration; )
        {
            var round = Task.Delay(minRoundDuration);
            var reading = ReadAsync(call, own.Length);
            foreach (var lease in own)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
            }

            await reading;
            kept += own.Length;
            await round;
        }

        await call.RequestStream.CompleteAsync();
        return kept;
    }

    private static async Task ReadAsync(
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call,
        int count
    )
    {
        for (; count > 0; count--)
        {
            Assert.True(
                await call.ResponseStream.MoveNext(CancellationToken.None),
                "the member ended a stream of keep-alives"
            );
            Assert.True(
                call.ResponseStream.Current.TTL > 0,
                $"lease {call.ResponseStream.Current.ID} expired though it was kept alive"
            );
        }
    }
}
