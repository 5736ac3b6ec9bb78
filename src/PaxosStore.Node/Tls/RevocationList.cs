using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace PaxosStore.Node.Tls;

/// <summary>Certificates revoked by their issuers (RFC 5280, section 5), by issuer and serial number.</summary>
public sealed class RevocationList
{
    private const string Label = "X509 CRL";
    private const int DigestBytes = 8;

    private readonly HashSet<string> _revoked;

    private RevocationList(HashSet<string> revoked)
    {
        _revoked = revoked;
        var digest = SHA256.HashData(Encoding.ASCII.GetBytes(string.Join(',', revoked.Order(StringComparer.Ordinal))));
        Status = new RevocationStatus(revoked.Count, Convert.ToHexStringLower(digest.AsSpan(0, DigestBytes)));
    }

    /// <summary>Gets the list of a member without the file.</summary>
    public static RevocationList Empty { get; } = new([]);

    /// <summary>Gets a summary that is equal for lists of the same certificates.</summary>
    public RevocationStatus Status { get; }

    /// <summary>Returns the issuer and the serial number of a certificate.</summary>
    public static string KeyOf(X509Certificate2 certificate) =>
        Key(certificate.IssuerName.RawData, certificate.SerialNumberBytes.Span);

    /// <summary>Whether the issuer has revoked the certificate with this result of <see cref="KeyOf"/>.</summary>
    public bool Contains(string key) => _revoked.Contains(key);

    /// <summary>Reads lists in PEM form, or one in DER.</summary>
    /// <exception cref="MemberStartupException">The file holds no revocation list.</exception>
    public static RevocationList Parse(string flag, string path, byte[] content)
    {
        var revoked = new HashSet<string>(StringComparer.Ordinal);
        try
        {
            var lists = content is [0x30, ..] ? [content] : FromPem(Encoding.Latin1.GetString(content)).ToArray();
            if (lists.Length == 0)
            {
                throw new MemberStartupException(
                    $"{flag}: {path} holds no revocation list; expected -----BEGIN {Label}-----"
                );
            }

            foreach (var list in lists)
            {
                Read(list, revoked);
            }

            return new RevocationList(revoked);
        }
        catch (Exception e) when (e is AsnContentException or CryptographicException or FormatException)
        {
            throw new MemberStartupException(
                $"{flag}: a revocation list in {path} can't be read ({e.Message}): regenerate it with openssl "
                    + "ca -gencrl"
            );
        }
    }

    /// <summary>Returns the lists of a PEM text, in DER.</summary>
    public static IEnumerable<byte[]> FromPem(string text)
    {
        for (var rest = text; PemEncoding.TryFind(rest, out var fields); rest = rest[fields.Location.End..])
        {
            if (rest[fields.Label] == Label)
            {
                yield return Convert.FromBase64String(rest[fields.Base64Data]);
            }
        }
    }

    /// <summary>Returns the issuer of a list in DER.</summary>
    public static X500DistinguishedName GetIssuer(byte[] list) => new(SkipToIssuer(list).ReadEncodedValue().Span);

    private static AsnReader SkipToIssuer(byte[] list)
    {
        var body = new AsnReader(list, AsnEncodingRules.DER).ReadSequence().ReadSequence();
        if (body.PeekTag().HasSameClassAndValue(Asn1Tag.Integer))
        {
            body.ReadInteger();
        }

        body.ReadSequence();
        return body;
    }

    private static void Read(byte[] list, HashSet<string> revoked)
    {
        var body = SkipToIssuer(list);
        var issuer = body.ReadEncodedValue().ToArray();
        body.ReadEncodedValue();
        if (body.HasData && IsTime(body.PeekTag()))
        {
            body.ReadEncodedValue();
        }

        if (!body.HasData || !body.PeekTag().HasSameClassAndValue(Asn1Tag.Sequence))
        {
            return;
        }

        for (var entries = body.ReadSequence(); entries.HasData; )
        {
            revoked.Add(Key(issuer, entries.ReadSequence().ReadIntegerBytes().Span));
        }
    }

    private static bool IsTime(Asn1Tag tag) =>
        tag.HasSameClassAndValue(Asn1Tag.UtcTime) || tag.HasSameClassAndValue(Asn1Tag.GeneralizedTime);

    // Leading zeros do not change a serial number.
    private static string Key(ReadOnlySpan<byte> issuer, ReadOnlySpan<byte> serial) =>
        $"{Convert.ToHexString(issuer)}/{Convert.ToHexString(serial.TrimStart((byte)0))}";
}
