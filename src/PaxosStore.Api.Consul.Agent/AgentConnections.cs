using System.Net;
using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Bounds the agent's HTTP connections and their headers by half of its heap, and by its open files. At that bound, the
/// largest connections are closed, and then the oldest. <see cref="BodyBudget"/> bounds the bodies.
/// </summary>
internal sealed class AgentConnections(TimeProvider time, RefusalLog log)
{
    /// <summary>The bytes that the transport may receive before anybody reads them.</summary>
    public const int ReadAheadBytes = 8 << 10;

    // A forwarded request takes a second file. Without a free file, the agent could neither probe nor take a heartbeat.
    private static readonly long MaxConnections = ConnectionLimit.MaxConnections / 2;

    private readonly MemoryAccount _memory = MemoryAccount.WithCapacity(
        Math.Min(
            GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 2,
            MaxConnections * MemoryFactors.AgentConnectionBytes
        )
    );

    /// <summary>Serves a connection whose features include its <see cref="MemoryHolder"/>.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        using var holder = new Holder(_memory, connection, time, log);
        if (holder.TryOpen())
        {
            connection.Features.Set<IConnectionMemory>(holder);
            connection.Features.Set<MemoryHolder>(holder);
            await next(connection);
        }
    }

    private sealed class Holder(MemoryAccount memory, ConnectionContext connection, TimeProvider time, RefusalLog log)
        : MemoryHolder(memory),
            IConnectionMemory
    {
        private readonly long _openedAt = time.GetTimestamp();
        private long _maxHeaderLength = 512;

        protected override string Address { get; } = $"{(connection.RemoteEndPoint as IPEndPoint)?.Address}";

        protected override TimeSpan IdleTime => time.GetElapsedTime(_openedAt);

        public bool TryOpen()
        {
            Open();
            return ChargeOrClose(MemoryFactors.AgentConnectionBytes);
        }

        public bool ChargeHeaders(long length)
        {
            var growth = Math.Max(0, length - _maxHeaderLength);
            _maxHeaderLength += growth;
            return growth == 0 || ChargeOrClose(MemoryFactors.PerAgentHeaderByte * growth);
        }

        protected override void OnCancelled()
        {
            log.ConnectionClosedForMemory(connection.RemoteEndPoint, Owner, Bytes, Account.CapacityBytes);
            connection.Abort(new ConnectionAbortedException("The agent needs the memory of this connection."));
        }
    }
}
