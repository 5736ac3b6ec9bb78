using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Node.Network.Tls;

/// <summary>Loads certificates for TLS handshakes.</summary>
public static class PemCertificate
{
    /// <summary>Loads the first certificate of a PEM text together with its PEM private key.</summary>
    /// <exception cref="CryptographicException">A text is invalid.</exception>
    /// <exception cref="ArgumentException">The key does not belong to the certificate.</exception>
    public static X509Certificate2 Load(string certificate, string key)
    {
        // Windows' TLS stack rejects the ephemeral key of a PEM import, but accepts the key of a PKCS #12 import.
        using var ephemeral = X509Certificate2.CreateFromPem(certificate, key);
        return X509CertificateLoader.LoadPkcs12(ephemeral.Export(X509ContentType.Pkcs12), password: null);
    }
}
