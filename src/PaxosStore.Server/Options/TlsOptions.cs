using System.Security.Authentication;
using static PaxosStore.Node.Options.OptionKind;

namespace PaxosStore.Server.Options;

/// <summary>Defines the TLS options of the client ports.</summary>
internal static class TlsOptions
{
    private const string Tls = "TLS for clients";

    internal static readonly ConfigOption<string> CertFile = Path(
        Tls,
        "cert-file",
        "FILE",
        "Path to the PEM certificate chain for https:// client URLs. The member reloads changed files without a "
            + "restart."
    );

    internal static readonly ConfigOption<string> KeyFile = Path(
        Tls,
        "key-file",
        "FILE",
        "Private key of the certificate (PEM, without a passphrase)."
    );

    internal static readonly ConfigOption<string> TrustedCaFile = Path(
        Tls,
        "trusted-ca-file",
        "FILE",
        "Path to the PEM file of CAs trusted for client certificates. If set, every client must present a certificate."
    );

    internal static readonly ConfigOption<bool> ClientCertAuth = Switch(
        Tls,
        "client-cert-auth",
        "Require a certificate from every client. If the client sends no token, the certificate's common "
            + "name is used as the user name."
    );

    internal static readonly ConfigOption<string> CrlFile = Path(
        Tls,
        "client-crl-file",
        "FILE",
        "Path to the revocation list for client certificates (PEM or DER)."
    );

    internal static readonly ConfigOption<string[]> AllowedHosts = Words(
        Tls,
        "client-cert-allowed-hostname",
        "NAMES",
        "Comma-separated host names. A client certificate must match one of them."
    );

    internal static readonly ConfigOption<bool> AutoTls = Switch(
        Tls,
        "auto-tls",
        "Generate a self-signed certificate for client URLs if none is configured. Traffic is encrypted, but "
            + "clients cannot verify the member."
    );

    internal static readonly ConfigOption<string[]> CipherSuites = Words(
        Tls,
        "cipher-suites",
        "NAMES",
        "Comma-separated TLS 1.2 cipher suites for client ports, by Go or IANA name. The peer port always "
            + "uses the system defaults."
    ) with
    {
        DerivedDefault = "system default",
    };

    internal static readonly ConfigOption<SslProtocols> MinVersion = Version(
        "tls-min-version",
        "Minimum TLS version on client ports: TLS1.2 or TLS1.3."
    ) with
    {
        Default = "TLS1.2",
    };

    internal static readonly ConfigOption<SslProtocols> MaxVersion = Version(
        "tls-max-version",
        "Maximum TLS version on client ports: TLS1.2 or TLS1.3."
    ) with
    {
        DerivedDefault = "latest",
    };

    internal static IReadOnlyList<ConfigOption> All { get; } =
    [
        CertFile,
        KeyFile,
        TrustedCaFile,
        ClientCertAuth,
        CrlFile,
        AllowedHosts,
        AutoTls,
        CipherSuites,
        MinVersion,
        MaxVersion,
    ];

    private static ConfigOption<SslProtocols> Version(string name, string help) =>
        Choice(Tls, name, "VERSION", help, ("TLS1.2", SslProtocols.Tls12), ("TLS1.3", SslProtocols.Tls13));
}
