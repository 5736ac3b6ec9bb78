using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Cli;

/// <summary>TLS settings for https endpoints.</summary>
internal static class ClientTls
{
    /// <exception cref="UsageException">The certificate or its key is missing.</exception>
    /// <exception cref="CtlException">A certificate or key file is invalid.</exception>
    internal static SslClientAuthenticationOptions Read(Session session)
    {
        var options = new SslClientAuthenticationOptions();
        if (session.Option("cacert") is { } authorities)
        {
            var policy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
                DisableCertificateDownloads = true,
            };
            policy.CustomTrustStore.AddRange(LoadAuthorities(authorities));
            options.CertificateChainPolicy = policy;
        }

        var cert = session.Option("cert");
        var key = session.Option("key");
        if (cert is null && key is not null)
        {
            throw session.Usage("--key requires --cert");
        }

        if (cert is not null && key is null)
        {
            throw session.Usage("--cert requires --key");
        }

        if (cert is not null)
        {
            options.ClientCertificateContext = LoadIdentity(cert, key!);
        }

        return options;
    }

    private static X509Certificate2Collection LoadAuthorities(string path)
    {
        var authorities = new X509Certificate2Collection();
        try
        {
            authorities.ImportFromPemFile(path);
        }
        catch (CryptographicException e)
        {
            throw new CtlException($"--cacert: {path} is not a valid PEM certificate file ({e.Message})");
        }

        return authorities.Count > 0
            ? authorities
            : throw new CtlException(
                $"--cacert: {path} contains no PEM certificate; expected -----BEGIN CERTIFICATE-----"
            );
    }

    private static SslStreamCertificateContext LoadIdentity(string cert, string key)
    {
        try
        {
            var chain = new X509Certificate2Collection();
            chain.ImportFromPemFile(cert);
            return SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPemFile(cert, key),
                chain,
                offline: true
            );
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or NotSupportedException)
        {
            throw new CtlException(
                $"{cert} (--cert) and {key} (--key) must be a PEM certificate and its unencrypted PEM key ({e.Message})"
            );
        }
    }
}
