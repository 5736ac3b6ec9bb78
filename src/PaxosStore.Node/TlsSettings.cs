using System.Net.Security;
using System.Security.Authentication;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node;

/// <summary>The TLS settings of the client ports or the peer port.</summary>
public sealed record TlsSettings
{
    /// <summary>Prefix of the flags' names, for messages: empty for clients, <c>peer-</c> for peers.</summary>
    public string Prefix { get; init; } = "";

    /// <inheritdoc cref="OptionValues.Names"/>
    public OptionNames Names { get; init; }

    /// <summary>File with this member's certificate, followed by its intermediates (PEM); empty = none.</summary>
    public string CertFile { get; init; } = "";

    /// <summary>File with the private key.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary>File with the CAs trusted for remote certificates.</summary>
    public string TrustedCaFile { get; init; } = "";

    /// <summary>File with revocation lists.</summary>
    public string CrlFile { get; init; } = "";

    /// <summary>Whether the connecting side must present a certificate.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>Whether to generate a self-signed certificate if none is configured.</summary>
    public bool Auto { get; init; }

    /// <summary>The common names allowed in a remote certificate. Empty allows any.</summary>
    public IReadOnlyList<string> AllowedNames { get; init; } = [];

    /// <summary>The host names allowed in a remote certificate. Empty allows any.</summary>
    public IReadOnlyList<string> AllowedHosts { get; init; } = [];

    /// <summary>The validity of a self-signed certificate in years.</summary>
    public int SelfSignedYears { get; init; } = 1;

    /// <summary>The TLS versions that the port accepts. None leaves them to the system.</summary>
    public SslProtocols Protocols { get; init; }

    /// <summary>The cipher suites that the port accepts. None leaves them to the system.</summary>
    public IReadOnlyList<TlsCipherSuite> CipherSuites { get; init; } = [];

    /// <summary>Whether mutual TLS is required. As in etcd, configuring a trusted CA implies it.</summary>
    public bool IsMutual => ClientCertAuth || TrustedCaFile.Length > 0;

    /// <summary>Whether a certificate or key file is configured.</summary>
    public bool HasFiles => CertFile.Length > 0 || KeyFile.Length > 0;

    /// <summary>Whether the member generates its certificate. As in etcd, configured files take precedence.</summary>
    public bool IsSelfSigned => Auto && !HasFiles;

    /// <summary>The full flag for a name without prefix.</summary>
    internal string Flag(string name) =>
        name switch
        {
            "crl-file" when Prefix.Length == 0 => Names.Of("client-crl-file"),
            _ => Names.Of(Prefix + name),
        };

    /// <summary>Returns the policy for <see cref="CipherSuites"/>, or null if there are none.</summary>
    /// <exception cref="MemberStartupException">The operating system can't select cipher suites.</exception>
    public CipherSuitesPolicy? CreateCipherPolicy()
    {
        if (CipherSuites.Count == 0)
        {
            return null;
        }

        if (OperatingSystem.IsWindows() || OperatingSystem.IsMacOS())
        {
            throw new MemberStartupException(
                $"{Names.Of("cipher-suites")}: this operating system does not support selecting cipher "
                    + "suites; remove the flag and configure them in the system"
            );
        }

        return new CipherSuitesPolicy(CipherSuites);
    }

    /// <summary>Refuses settings that admit only some callers, if the port has no TLS and so would admit all.</summary>
    /// <exception cref="MemberStartupException">The port can't honour a restriction.</exception>
    internal void CheckRestrictionsApply(Uri url)
    {
        (string Name, bool IsSet)[] restrictions =
        [
            ("client-cert-auth", ClientCertAuth),
            ("trusted-ca-file", TrustedCaFile.Length > 0),
            ("crl-file", CrlFile.Length > 0),
            ("cert-allowed-cn", AllowedNames.Count > 0),
            ("cert-allowed-hostname", AllowedHosts.Count > 0),
        ];
        var flags = string.Join(", ", restrictions.Where(r => r.IsSet).Select(r => Flag(r.Name)));
        if (flags.Length > 0 && !MemberSettings.IsTls(url))
        {
            throw new MemberStartupException(
                $"{MemberSettings.FormatUrl(url)} has no TLS, so it would admit every caller in spite of {flags}: use "
                    + "https:// URLs, or remove these settings and protect the port with a firewall"
            );
        }
    }

    /// <summary>Checks the settings against each other, before any file is read.</summary>
    /// <exception cref="MemberStartupException">A setting is missing or contradicts another one.</exception>
    public void Check(Uri url)
    {
        ArgumentNullException.ThrowIfNull(url);
        if (!HasFiles && !Auto)
        {
            throw new MemberStartupException(
                $"{url} is https: specify the certificate with {Flag("cert-file")} and {Flag("key-file")}, or "
                    + $"generate one with {Flag("auto-tls")}"
            );
        }

        if (HasFiles && (CertFile.Length == 0 || KeyFile.Length == 0))
        {
            var (given, missing) = CertFile.Length > 0 ? ("cert-file", "key-file") : ("key-file", "cert-file");
            throw new MemberStartupException($"{Flag(given)} is given without {Flag(missing)}: set both");
        }

        if (IsMutual && TrustedCaFile.Length == 0)
        {
            throw new MemberStartupException(
                $"{Flag("client-cert-auth")} is set: specify the trusted CAs with {Flag("trusted-ca-file")}"
            );
        }

        if (AllowedNames.Count > 0 && AllowedHosts.Count > 0)
        {
            throw new MemberStartupException(
                $"{Flag("cert-allowed-cn")} and {Flag("cert-allowed-hostname")} are mutually exclusive: set only one"
            );
        }

        if (!IsMutual && (AllowedNames.Count > 0 || AllowedHosts.Count > 0 || CrlFile.Length > 0))
        {
            throw new MemberStartupException(
                "the settings restrict which certificates are accepted, but do not require a certificate: "
                    + $"add {Flag("client-cert-auth")} and {Flag("trusted-ca-file")}"
            );
        }
    }
}
