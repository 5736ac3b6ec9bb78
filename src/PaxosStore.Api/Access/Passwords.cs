using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Hashes and verifies passwords. bcrypt is deliberately slow, so callers take turns in the fair queue. An
/// HMAC of each recently checked password is cached to speed up repeated sign-ins.
/// </summary>
internal sealed class Passwords(IOptions<CommonOptions> options)
{
    private const int MaxBytes = 72;
    private const int MaxCacheEntries = 1024;

    // The key is random per process, so the cached digests are useless outside it.
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    // The caches are separate, so that guesses cannot evict valid passwords.
    private readonly DigestCache _valid = new();
    private readonly DigestCache _wrong = new();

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
            hash: "",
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

        byte[] attempt = [.. Encoding.UTF8.GetBytes(hash), 0, .. bytes];
        var digest = Convert.ToHexString(HMACSHA256.HashData(_key, attempt));
        return _valid.Contains(digest) || await RunAsync(Verify, hash, account, cancellation);

        // Many clients queue up with the same password: a valid one after a restart, or an outdated one after a change.
        // Only the first needs to run bcrypt. Each new guess still does.
        bool Verify()
        {
            var isValid =
                _valid.Contains(digest) || (!_wrong.Contains(digest) && BCrypt.Net.BCrypt.Verify(password, hash));
            (isValid ? _valid : _wrong).Add(digest);
            return isValid;
        }
    }

    private static async Task<T> RunAsync<T>(
        Func<T> work,
        string hash,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        // The fair queue counts all password checks as one caller, within which the clients take turns. bcrypt cannot
        // be paused, so if each client counted separately, password guesses from four addresses could occupy all of the
        // queue's threads. The stored hash tells apart the users behind one address, and a client cannot invent one.
        var flow = new Flow("(passwords)", $"{account.Connection.Caller} {hash}");
        await account.Clock.TakeSlowTurnAsync(cancellation, flow).ConfigureAwait(false);
        var result = work();

        // The rest of the request must not occupy the queue's thread.
        await Task.Yield();
        return result;
    }

    /// <summary>The latest digests. Their key is secret, so the time of a lookup tells a client nothing.</summary>
    private sealed class DigestCache
    {
        private readonly Lock _gate = new();
        private readonly HashSet<string> _digests = [];
        private readonly Queue<string> _order = new();

        public bool Contains(string digest)
        {
            lock (_gate)
            {
                return _digests.Contains(digest);
            }
        }

        public void Add(string digest)
        {
            lock (_gate)
            {
                if (_digests.Add(digest))
                {
                    _order.Enqueue(digest);
                }

                if (_order.Count > MaxCacheEntries)
                {
                    _digests.Remove(_order.Dequeue());
                }
            }
        }
    }
}
