using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Formats a certificate subject as Java does (RFC 2253), because x509 ACLs use that format.</summary>
internal static class JavaSubject
{
    public static string Format(X500DistinguishedName subject) =>
        string.Join(
            ',',
            subject.EnumerateRelativeDistinguishedNames().Select(part => string.Join('+', ReadAttributes(part)))
        );

    private static IEnumerable<string> ReadAttributes(X500RelativeDistinguishedName part)
    {
        for (var set = new AsnReader(part.RawData, AsnEncodingRules.BER).ReadSetOf(); set.HasData; )
        {
            var attribute = set.ReadSequence();
            var oid = attribute.ReadObjectIdentifier();
            yield return GetKeyword(oid) is { } keyword ? $"{keyword}={Text(attribute)}" : $"{oid}={ToHex(attribute)}";
        }
    }

    private static string? GetKeyword(string oid) =>
        oid switch
        {
            "2.5.4.3" => "CN",
            "2.5.4.6" => "C",
            "2.5.4.7" => "L",
            "2.5.4.8" => "ST",
            "2.5.4.9" => "STREET",
            "2.5.4.10" => "O",
            "2.5.4.11" => "OU",
            "0.9.2342.19200300.100.1.1" => "UID",
            "0.9.2342.19200300.100.1.25" => "DC",
            _ => null,
        };

    private static string ToHex(AsnReader value) => "#" + Convert.ToHexStringLower(value.PeekEncodedValue().Span);

    /// <summary>Decodes a string without validating its character set, which real certificates often violate.</summary>
    private static string Text(AsnReader value) =>
        (UniversalTagNumber)value.PeekTag().TagValue switch
        {
            UniversalTagNumber.UTF8String or UniversalTagNumber.PrintableString or UniversalTagNumber.IA5String =>
                Escape(value, Encoding.UTF8),
            UniversalTagNumber.T61String => Escape(value, Encoding.Latin1),
            UniversalTagNumber.BMPString => Escape(value, Encoding.BigEndianUnicode),
            _ => ToHex(value),
        };

    private static string Escape(AsnReader value, Encoding encoding)
    {
        var text = encoding.GetString(value.PeekContentBytes().Span);
        var first = text.AsSpan().IndexOfAnyExcept(' ');
        var last = text.AsSpan().LastIndexOfAnyExcept(' ');
        return string.Concat(
            text.Select(
                (c, i) =>
                    i < first || i > last || ",=+<>#;\"\\".Contains(c, StringComparison.Ordinal) ? $"\\{c}" : $"{c}"
            )
        );
    }
}
