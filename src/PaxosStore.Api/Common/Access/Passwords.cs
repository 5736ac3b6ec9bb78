using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>
/// Hashes and verifies passwords. bcrypt is deliberately slow, so the concurrency and the queue length are limited. An
/// HMAC of each recently verified password is cached to speed up repeated sign-ins.
/// </summary>
internal sealed class Passwords(IOptions<CommonOptions> options) : IDisposable
{
    private const int MaxBytes = 72;
    private const int MaxCacheEntries = 1024;
    private const int MaxWaiting = 256;

    // The key is random per process, so the cached digests are useless outside it.
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly SemaphoreSlim _slots = new(Math.Max(1, Environment.ProcessorCount - 1));
    private readonly Lock _gate = new();
    private readonly Dictionary<string, byte[]> _cache = new(StringComparer.Ordinal);
    private readonly Queue<string> _order = new();
    private int _waiting;

    /// <summary>Hashes a password for storage.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.RequestTooLarge"/>: the password has more than 72 bytes, and bcrypt ignores the rest.
    /// <see cref="KvErrorCode.Overloaded"/>.
    /// </exception>
    internal Task<string> HashAsync(string password, CancellationToken cancellation)
    {
        if (Encoding.UTF8.GetByteCount(password) > MaxBytes)
        {
            throw new KvException(KvErrorCode.RequestTooLarge);
        }

        return RunAsync(() => BCrypt.Net.BCrypt.HashPassword(password, options.Value.BcryptCost), cancellation);
    }

    /// <summary>Returns whether the password matches the hash.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.Overloaded"/>.</exception>
    internal async ValueTask<bool> VerifyAsync(string password, string hash, CancellationToken cancellation)
    {
        var bytes = Encoding.UTF8.GetBytes(password);
        if (bytes.Length > MaxBytes)
        {
            return false;
        }

        var digest = HMACSHA256.HashData(_key, bytes);
        if (IsCached(hash, digest))
        {
            return true;
        }

        if (!await RunAsync(() => BCrypt.Net.BCrypt.Verify(password, hash), cancellation))
        {
            return false;
        }

        AddToCache(hash, digest);
        return true;
    }

    private async Task<T> RunAsync<T>(Func<T> work, CancellationToken cancellation)
    {
        try
        {
            if (Interlocked.Increment(ref _waiting) > MaxWaiting)
            {
                throw new KvException(KvErrorCode.Overloaded);
            }

            await _slots.WaitAsync(cancellation);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }

        try
        {
            return await Task.Run(work, cancellation);
        }
        finally
        {
            _slots.Release();
        }
    }

    private bool IsCached(string hash, byte[] digest)
    {
        lock (_gate)
        {
            return _cache.TryGetValue(hash, out var expected)
                && CryptographicOperations.FixedTimeEquals(expected, digest);
        }
    }

    private void AddToCache(string hash, byte[] digest)
    {
        lock (_gate)
        {
            if (!_cache.TryAdd(hash, digest))
            {
                return;
            }

            _order.Enqueue(hash);
            if (_order.Count > MaxCacheEntries)
            {
                _cache.Remove(_order.Dequeue());
            }
        }
    }

    public void Dispose() => _slots.Dispose();
}
