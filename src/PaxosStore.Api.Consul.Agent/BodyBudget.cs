using System.Buffers;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Bounds the request bodies that the agent keeps for its retries, and what it decodes from them. The agent does both
/// before it knows the caller, so any client could otherwise fill its memory.
/// </summary>
internal sealed class BodyBudget
{
    // The total for all bodies. It exceeds the largest request that a server can accept.
    private const long MaxBytes = 48 << 20;

    // The first bytes of each body do not count. Otherwise a few large uploads could use up the budget, the agent would
    // refuse the small renewals of sessions and checks, and those would expire.
    private const int FreeBytesPerBody = 16 << 10;
    private const int FreeDecodedBytes = 64 << 10;

    private long _usedBytes;

    /// <summary>Returns a buffer that is charged as it grows, until it is disposed.</summary>
    internal Buffer CreateBuffer() => new(this);

    private static BadHttpRequestException CreateRefusal() =>
        new("the agent holds too many large requests: try again", StatusCodes.Status429TooManyRequests);

    internal sealed class Buffer(BodyBudget budget) : MemoryStream
    {
        private long _chargedBytes;
        private bool _isIncomplete;

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            _isIncomplete = true;
            Charge(Length + buffer.Length - FreeBytesPerBody - _chargedBytes);
            await base.WriteAsync(buffer, cancellationToken);
            _isIncomplete = false;
        }

        /// <summary>YARP hides a failed write from the copier's caller, who must not send a part of the body.</summary>
        public override byte[] ToArray() => _isIncomplete ? throw CreateRefusal() : base.ToArray();

        /// <summary>Returns the body, and charges the objects that its JSON becomes.</summary>
        internal byte[] BeginDecoding()
        {
            var json = ToArray();
            var cost = MemoryFactors.ConsulJsonCopies * DecodingCost.OfJson(new ReadOnlySequence<byte>(json));
            if (_chargedBytes + cost > MaxBytes)
            {
                throw new BadHttpRequestException(
                    "the request has too many fields for the agent: split it",
                    StatusCodes.Status413PayloadTooLarge
                );
            }

            Charge(cost - FreeDecodedBytes);
            return json;
        }

        protected override void Dispose(bool disposing)
        {
            Interlocked.Add(ref budget._usedBytes, -Interlocked.Exchange(ref _chargedBytes, 0));
            base.Dispose(disposing);
        }

        private void Charge(long bytes)
        {
            _chargedBytes += Math.Max(0, bytes);
            if (bytes > 0 && Interlocked.Add(ref budget._usedBytes, bytes) > MaxBytes)
            {
                throw CreateRefusal();
            }
        }
    }
}
