using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Platform.Tls;

/// <summary>
/// The certificates, keys and revocation lists in a PEM file (RFC 7468). Each error is a
/// <see cref="CryptographicException"/> that names the file, the cause and the next step.
/// </summary>
/// <remarks>
/// .NET's readers skip a block that is damaged, or that follows a byte order mark or another block without a line
/// break. A bundle then loses a CA without a word.
/// </remarks>
internal sealed class PemFile
{
    internal const string CertificateLabel = "CERTIFICATE";

    private const string Begin = "-----BEGIN ";
    private const string KeySuffix = "PRIVATE KEY";
    private const string RsaKey = "1.2.840.113549.1.1.1";
    private const string EcKey = "1.2.840.10045.2.1";

    private readonly string _path;
    private readonly string? _option;
    private readonly (string Label, string Text)[] _blocks;

    /// <param name="path">The file's name, for errors.</param>
    /// <param name="content">The file's bytes.</param>
    /// <param name="option">The option that has named the file, for errors.</param>
    public PemFile(string path, byte[] content, string? option = null)
    {
        _path = path;
        _option = option;

        // The blocks are ASCII, so it does no harm that notes in another encoding decode wrongly. Files that were
        // joined with cat have byte order marks in the middle.
        using var reader = new StreamReader(new MemoryStream(content));
        var text = reader.ReadToEnd().Replace("\uFEFF", "", StringComparison.Ordinal);
        IsBinary = text.AsSpan().ContainsAnyInRange('\0', '\b');
        var lines = text.Split('\r', '\n').Where(line => !line.TrimStart().StartsWith('#'));
        _blocks =
        [
            .. string.Join('\n', lines)
                .Split(Begin)
                .Skip(1)
                .Select(block => (block.Split(['-', '\n'], 2)[0], Begin + block)),
        ];
    }

    /// <summary>Whether the file has the bytes 0 to 8. DER always has them as tags, and text never does.</summary>
    public bool IsBinary { get; }

    private string Name => _option is null ? _path : $"{_path} ({_option})";

    public bool Has(string label) => Array.Exists(_blocks, block => block.Label == label);

    /// <summary>Returns the content of each block with this label, in DER.</summary>
    public List<byte[]> Decode(string label) =>
        [.. _blocks.Where(block => block.Label == label).Select(block => Decode(label, block.Text))];

    /// <summary>Returns all certificates in their order. There is at least one.</summary>
    public X509Certificate2Collection GetCertificates()
    {
        if (Has("TRUSTED CERTIFICATE"))
        {
            throw Error(
                $"{_path} has a TRUSTED CERTIFICATE, whose rules of trust only OpenSSL knows: convert each with "
                    + "'openssl x509 -clrtrust -clrreject'"
            );
        }

        return Has(CertificateLabel)
            ? [.. Decode(CertificateLabel).Select(LoadCertificate)]
            : throw Error(
                $"{_path} holds no certificate in PEM form; expected {Begin}{CertificateLabel}-----"
                    + (IsBinary ? ". Convert it with 'openssl x509 -inform DER' or 'openssl pkcs12 -nokeys'" : "")
            );
    }

    /// <summary>Returns the first certificate, with its private key from <paramref name="keys"/>.</summary>
    public X509Certificate2 GetCertificate(PemFile keys)
    {
        using var certificate = GetCertificate();
        if (certificate.GetKeyAlgorithm() is not (RsaKey or EcKey) and var algorithm)
        {
            throw Error(
                $"the certificate in {_path} has a key of the type {NameKeyType(algorithm)}, which .NET can't use for "
                    + "TLS: issue one with an RSA or ECDSA key"
            );
        }

        var key = keys.FindKey();
        try
        {
            return X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or NotSupportedException)
        {
            throw new CryptographicException(
                $"the key in {keys.Name} does not belong to the first certificate in {Name}, or is damaged: 'openssl "
                    + "pkey -pubout -in KEY' and 'openssl x509 -noout -pubkey -in CERTIFICATE' must print the same key",
                e
            );
        }
    }

    /// <summary>Returns the first certificate.</summary>
    public X509Certificate2 GetCertificate()
    {
        var all = GetCertificates();
        foreach (var other in all.Skip(1))
        {
            other.Dispose();
        }

        return all[0];
    }

    /// <summary>Returns the first certificate with its key and its intermediates, as a handshake sends them.</summary>
    public SslStreamCertificateContext CreateContext(PemFile keys)
    {
        using var ephemeral = GetCertificate(keys);
        try
        {
            // Windows' TLS stack rejects the ephemeral key of a PEM import, but accepts the key of a PKCS #12 import.
#if NET9_0_OR_GREATER
            var certificate = X509CertificateLoader.LoadPkcs12(
                ephemeral.Export(X509ContentType.Pkcs12),
                password: null
            );
#else
            var certificate = new X509Certificate2(ephemeral.Export(X509ContentType.Pkcs12));
#endif
            return SslStreamCertificateContext.Create(certificate, [.. GetCertificates().Skip(1)], offline: true);
        }
        catch (Exception e) when (e is CryptographicException or NotSupportedException)
        {
            throw Error($"TLS can't use the certificate in {_path} ({e.Message}): issue one with an RSA or ECDSA key");
        }
    }

    private static string NameKeyType(string algorithm) =>
        algorithm switch
        {
            "1.3.101.112" => "Ed25519",
            "1.3.101.113" => "Ed448",
            "1.2.840.113549.1.1.10" => "RSA-PSS",
            "1.2.840.10040.4.1" => "DSA",
            _ => algorithm,
        };

    /// <summary>Returns the first private key, as Go does.</summary>
    private string FindKey()
    {
        var (label, text) = Array.Find(_blocks, block => block.Label.EndsWith(KeySuffix, StringComparison.Ordinal));
        return label switch
        {
            null => throw Error(
                $"{_path} holds no private key in PEM form; expected {Begin}{KeySuffix}-----"
                    + (IsBinary ? ". Convert it with 'openssl pkey -inform DER' or 'openssl pkcs12 -nodes'" : "")
            ),

            // OpenSSL's older format keeps the label, and adds a header.
            _ when label == $"ENCRYPTED {KeySuffix}"
                    || text.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal) => throw Error(
                $"the key in {_path} has a passphrase, which is not supported: remove it with openssl pkey -in {_path}"
            ),
            $"OPENSSH {KeySuffix}" => throw Error($"{_path} holds a key for SSH: name the key of the certificate"),
            _ => new string(PemEncoding.Write(label, Decode(label, text))),
        };
    }

    private byte[] Decode(string label, string block) =>
        PemEncoding.TryFind(block, out var fields)
            ? Convert.FromBase64String(block[fields.Base64Data])
            : throw Error($"a PEM block {label} in {_path} is cut off or damaged: copy the file again from its source");

    private X509Certificate2 LoadCertificate(byte[] der)
    {
        try
        {
            return X509Certificate2.CreateFromPem(PemEncoding.Write(CertificateLabel, der));
        }
        catch (CryptographicException e)
        {
            throw Error($"a certificate in {_path} can't be read ({e.Message}): regenerate it in PEM format");
        }
    }

    private CryptographicException Error(string message) => new(_option is null ? message : $"{_option}: {message}");
}
