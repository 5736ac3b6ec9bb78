using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Formats.Age;

namespace PaxosStore.Formats.S3;

/// <summary>
/// The proof in an encrypted backup that a member has written it. Unlike a <see cref="BackupName"/>, it survives a
/// download, a pipe and a new name.
/// </summary>
/// <remarks>
/// The header has one stanza for each signing key, with the backup's time and a MAC over that time and the file key.
/// The file key in turn authenticates the whole content. A forger can't keep a real file key, because only a private
/// key unwraps it, and can't sign a file key of its own.
/// </remarks>
public static class BackupSignature
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss";
    private const string Type = "paxosstore-signature";

    /// <summary>Returns a writer that encrypts one backup to the recipients of the keys, and signs it.</summary>
    /// <param name="keys">At least one key.</param>
    /// <param name="time">When the backup's state was current.</param>
    public static AgeWriter CreateWriter(IReadOnlyList<BackupSigningKey> keys, DateTimeOffset time)
    {
        var stamp = time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);
        return new AgeWriter(keys.Select(key => key.Recipient), fileKey =>
            keys.Select(key => new AgeStanza([Type, stamp], Sign(key, stamp, fileKey)))
        );
    }

    /// <summary>
    /// Returns the signed time in UTC as the backup's name states it, such as <c>20270102T030405</c>; or null if the
    /// signing key of none of the identities has signed the file.
    /// </summary>
    public static string? Verify(AgeReader file, IReadOnlyList<AgeIdentity> identities)
    {
        var keys = identities.Select(BackupSigningKey.Of).ToList();
        foreach (var stanza in file.Stanzas)
        {
            if (
                stanza.Words is [Type, var stamp]
                && keys.Exists(key =>
                    CryptographicOperations.FixedTimeEquals(stanza.Body, Sign(key, stamp, file.FileKey))
                )
            )
            {
                return stamp;
            }
        }

        return null;
    }

    // The message of a name has slashes, and this one has none, so neither MAC can stand in for the other.
    private static byte[] Sign(BackupSigningKey key, string stamp, byte[] fileKey) =>
        key.Sign(Encoding.ASCII.GetBytes($"{Type} {Convert.ToHexString(fileKey)} {stamp}"));
}
