using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using PaxosStore.Formats.Age;

namespace PaxosStore.Formats.S3;

/// <summary>
/// The name of a backup in a bucket, which proves who made it: <c>TIME-rREVISION-DIGEST-MAC.snapshot.age</c>, with one
/// MAC for each <see cref="BackupSigningKey"/>.
/// </summary>
/// <remarks>
/// Without that proof, whoever may add objects could have a forged backup restored, or could make the members stop
/// their uploads and expire the real backups. The proof is in the name, because members may list objects but not read
/// them. Encryption proves nothing, because the public key is no secret.
/// </remarks>
/// <param name="Time">When the backup's state was current, by the member's clock.</param>
/// <param name="Revision">The revision of that state.</param>
/// <param name="Digest">The start of the object's SHA-256, so that no older backup can take a newer one's name.</param>
/// <param name="Macs">The MACs, separated by dots.</param>
public readonly partial record struct BackupName(DateTimeOffset Time, long Revision, string Digest, string Macs = "")
{
    /// <summary>The end of the name of an encrypted backup.</summary>
    public const string Extension = ".snapshot.age";

    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z'";
    private const int HashBytes = 16;

    private string Claim =>
        $"{Time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}-r{Revision}-{Digest}";

    /// <summary>Parses the last part of an object's key. Returns null if it has another form.</summary>
    public static BackupName? TryParse(string text)
    {
        var parts = NameRegex().Match(text).Groups;
        var culture = CultureInfo.InvariantCulture;
        return
            DateTimeOffset.TryParseExact(
                parts["time"].Value,
                TimeFormat,
                culture,
                DateTimeStyles.AssumeUniversal,
                out var time
            ) && long.TryParse(parts["revision"].Value, culture, out var revision)
            ? new BackupName(time, revision, parts["digest"].Value, parts["macs"].Value)
            : null;
    }

    /// <summary>Returns the <see cref="Digest"/> of a whole stream, and rewinds the stream.</summary>
    public static async Task<string> ComputeDigestAsync(Stream content, CancellationToken cancellation)
    {
        content.Position = 0;
        var hash = await SHA256.HashDataAsync(content, cancellation).ConfigureAwait(false);
        content.Position = 0;
        return Convert.ToHexStringLower(hash, 0, HashBytes);
    }

    /// <summary>Returns the address at which a member with these keys stores the backup.</summary>
    public BucketAddress Sign(BucketAddress folder, long bytes, IEnumerable<BackupSigningKey> keys)
    {
        var message = GetMessage(folder, bytes);
        var macs = keys.Select(key => ComputeMac(key, message)).Order(StringComparer.Ordinal);
        return folder.Append($"{Claim}-{string.Join('.', macs)}{Extension}");
    }

    /// <summary>Returns whether the signing key of one of the identities has named such an object.</summary>
    public bool IsSigned(BucketAddress folder, long bytes, IEnumerable<AgeIdentity> identities)
    {
        var message = GetMessage(folder, bytes);
        return identities.Select(key => ComputeMac(BackupSigningKey.Of(key), message)).Intersect(Macs.Split('.')).Any();
    }

    private static string ComputeMac(BackupSigningKey key, byte[] message) =>
        Convert.ToHexStringLower(key.Sign(message), 0, HashBytes);

    [GeneratedRegex(@"\A(?<time>[0-9T.]+Z)-r(?<revision>[0-9]+)-(?<digest>\w+)-(?<macs>[\w.]+)\.snapshot\.age\z")]
    private static partial Regex NameRegex();

    /// <summary>The folder's own name identifies the cluster. Its parents do not count, so it can be moved.</summary>
    private byte[] GetMessage(BucketAddress folder, long bytes) =>
        Encoding.UTF8.GetBytes($"{folder.Name}/{Claim}/{bytes}");
}
