using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>
/// Hashes and verifies passwords. bcrypt is deliberately slow, so callers take turns in the fair queue. An
/// HMAC of each recently verified password is cached to speed up repeated sign-ins.
/// </summary>
internal sealed class Passwords(IOptions<CommonOptions> options)
{
    private const int MaxBytes = 72;
    private const int MaxCacheEntries = 1024;

    // The key is random per process, so the cached digests are useless outside it.
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, byte[]> _cache = new(StringComparer.Ordinal);
    private readonly Queue<string> _order = new();

    /// <summary>Hashes a password for storage.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.RequestTooLarge"/>: the password has more than 72 bytes, and bcrypt ignores the rest.
    /// </exception>
    internal Task<string> HashAsync(string password, RequestAccount account, CancellationToken cancellation)
    {
        if (Encoding.UTF8.GetByteCount(password) > MaxBytes)
        {
            throw new KvException(KvErrorCode.RequestTooLarge);
        }

        return RunAsync(
            () => BCrypt.Net.BCrypt.HashPassword(password, options.Value.BcryptCost),
            account,
            cancellation
        );
    }

    /// <summary>Returns whether the password matches the hash.</summary>
    internal async ValueTask<bool> VerifyAsync(
        string password,
        string hash,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        var bytes = Encoding.UTF8.GetBytes(password);
        if (bytes.Length > MaxBytes)
        {
            return false;
        }

        var digest = HMACSHA256.HashData(_key, bytes);
        return IsCached(hash, digest) || await RunAsync(Verify, account, cancellation);

        // Check the cache again after the wait. When a member restarts, many clients queue up with the same password,
        // and only the first needs to run bcrypt.
        bool Verify()
        {
            var isValid = IsCached(hash, digest) || BCrypt.Net.BCrypt.Verify(password, hash);
            if (isValid)
            {
                AddToCache(hash, digest);
            }

            return isValid;
        }
    }

    private static async Task<T> RunAsync<T>(Func<T> work, RequestAccount account, CancellationToken cancellation)
    {
        // The fair queue counts all password checks as one caller, within which the clients take turns. bcrypt cannot
        // be paused, so if each client counted separately, password guesses from four addresses could occupy all of the
        // queue's threads.
        var flow = new Flow("(passwords)", account.Connection.Caller);
        await account.Clock.TakeSlowTurnAsync(cancellation, flow).ConfigureAwait(false);
        var result = work();

        // The rest of the request must not occupy the queue's thread.
        await Task.Yield();
        return result;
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
}
