using System.Security.Cryptography;
using System.Text;

namespace PaxosStore.Formats.Age;

/// <summary>The header of a file, which wraps the file key for each recipient (c2sp.org/age, "Header").</summary>
internal static class AgeHeader
{
    public const int FileKeyBytes = 16;
    public const int MaxBytes = 1 << 20;
    public const string Version = "age-encryption.org/v1";

    private const int BodyColumns = 64;
    private const string X25519 = "X25519";
    private const string End = "\n---";

    public static byte[] Write(byte[] fileKey, IEnumerable<AgeRecipient> recipients, IEnumerable<AgeStanza> others)
    {
        var stanzas = recipients.Select(recipient => Wrap(fileKey, recipient)).Concat(others);
        var lines = stanzas.Select(stanza => $"\n-> {string.Join(' ', stanza.Words)}\n{Encode(stanza.Body)}");
        var text = Version + string.Concat(lines) + End;
        return Encoding.ASCII.GetBytes($"{text} {Encode(Sign(fileKey, Encoding.ASCII.GetBytes(text)))}\n");
    }

    /// <param name="start">The beginning of a file, up to <see cref="MaxBytes"/>.</param>
    /// <param name="identities">The keys to try.</param>
    /// <returns>The file key, or null if no identity is a recipient; the length of the header; its stanzas.</returns>
    /// <exception cref="FormatException">The header is malformed or altered.</exception>
    public static (byte[]? FileKey, int Length, List<AgeStanza> Stanzas) Read(
        byte[] start,
        IReadOnlyList<AgeIdentity> identities
    )
    {
        var text = Encoding.Latin1.GetString(start);
        var end = text.IndexOf(End + " ", StringComparison.Ordinal);
        var length = end < 0 ? 0 : text.IndexOf('\n', end + 1) + 1;
        if (length == 0 || !text.StartsWith(Version + "\n", StringComparison.Ordinal))
        {
            throw Damaged();
        }

        var stanzas = ReadStanzas(text[..end]);
        var wrapped = stanzas
            .FindAll(stanza => stanza.Words[0] == X25519)
            .ConvertAll(stanza =>
                stanza is { Words: [_, var share], Body.Length: 32 }
                    ? (Share: Decode(share), stanza.Body)
                    : throw Damaged()
            );
        var fileKeys =
            from stanza in wrapped
            from identity in identities
            select Unwrap(identity, stanza.Share, stanza.Body);
        if (fileKeys.FirstOrDefault(key => key is not null) is not { } fileKey)
        {
            return (null, length, stanzas);
        }

        var signed = end + End.Length;
        var mac = Decode(text[(signed + 1)..(length - 1)]);
        return CryptographicOperations.FixedTimeEquals(mac, Sign(fileKey, start.AsSpan(0, signed)))
            ? (fileKey, length, stanzas)
            : throw Damaged();
    }

    public static byte[] Derive(byte[] secret, byte[] salt, string label) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, 32, salt, Encoding.ASCII.GetBytes(label));

    private static List<AgeStanza> ReadStanzas(string header)
    {
        List<AgeStanza> stanzas = [];
        var lines = new Queue<string>(header.Split('\n').Skip(1));
        while (lines.TryDequeue(out var line))
        {
            var words = line.Split(' ');
            if (words is not ["->", _, ..] || words.Contains("") || line.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            {
                throw Damaged();
            }

            stanzas.Add(new AgeStanza(words[1..], TryDecode(ReadBody(lines)) ?? throw Damaged()));
        }

        return stanzas;
    }

    /// <summary>Reads canonical base64 up to the first line that is not full, which may be empty.</summary>
    private static string ReadBody(Queue<string> lines)
    {
        var body = new StringBuilder();
        while (lines.TryDequeue(out var line) && line.Length <= BodyColumns && TryDecode(line) is not null)
        {
            body.Append(line);
            if (line.Length < BodyColumns)
            {
                return body.ToString();
            }
        }

        throw Damaged();
    }

    private static AgeStanza Wrap(byte[] fileKey, AgeRecipient recipient)
    {
        var ephemeral = AgeIdentity.Generate();
        var share = ephemeral.Recipient.Key;
        using var cipher = CreateCipher(ephemeral.Agree(recipient.Key)!, share, recipient);
        var body = new byte[FileKeyBytes + AgePayload.TagBytes];
        cipher.Encrypt(new byte[12], fileKey, body.AsSpan(0, FileKeyBytes), body.AsSpan(FileKeyBytes));
        return new AgeStanza([X25519, Encode(share)], body);
    }

    private static byte[]? Unwrap(AgeIdentity identity, byte[] share, byte[] body)
    {
        using var cipher = CreateCipher(identity.Agree(share) ?? throw Damaged(), share, identity.Recipient);
        var fileKey = new byte[FileKeyBytes];
        try
        {
            cipher.Decrypt(new byte[12], body.AsSpan(0, FileKeyBytes), body.AsSpan(FileKeyBytes), fileKey);
            return fileKey;
        }
        catch (AuthenticationTagMismatchException)
        {
            // The stanza is for another recipient.
            return null;
        }
    }

    private static ChaCha20Poly1305 CreateCipher(byte[] secret, byte[] share, AgeRecipient recipient) =>
        new(Derive(secret, [.. share, .. recipient.Key], $"{Version}/X25519"));

    private static byte[] Sign(byte[] fileKey, ReadOnlySpan<byte> header) =>
        HMACSHA256.HashData(Derive(fileKey, [], "header"), header);

    private static string Encode(byte[] bytes) => Convert.ToBase64String(bytes).TrimEnd('=');

    /// <summary>Decodes 32 bytes, which is the size of a share and of the MAC.</summary>
    private static byte[] Decode(string text) => TryDecode(text) is { Length: 32 } bytes ? bytes : throw Damaged();

    private static byte[]? TryDecode(string text)
    {
        var bytes = new byte[text.Length * 3 / 4];
        var padded = text.PadRight((text.Length + 3) / 4 * 4, '=');
        return Convert.TryFromBase64String(padded, bytes, out _) && Encode(bytes) == text ? bytes : null;
    }

    private static FormatException Damaged() => new("the header of its encryption is truncated or altered");
}
