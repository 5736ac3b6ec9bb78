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
        "Certificate for clients on https:// addresses, followed by its intermediates (PEM). The node uses "
            + "replaced files from the next connection on, without a restart."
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
        "Authorities of clients' certificates (PEM). If you set this, every client needs a certificate."
    );

    internal static readonly ConfigOption<bool> ClientCertAuth = Switch(
        Tls,
        "client-cert-auth",
        "Require a certificate from every client. Its common name is the user if the client sends no token."
    );

    internal static readonly ConfigOption<string> CrlFile = Path(
        Tls,
        "client-crl-file",
        "FILE",
        "Revocation lists for clients' certificates (PEM or DER)."
    );

    internal static readonly ConfigOption<string[]> AllowedHosts = Words(
        Tls,
        "client-cert-allowed-hostname",
        "NAMES",
        "Host names; a client's certificate must contain one of them."
    );

    internal static readonly ConfigOption<bool> AutoTls = Switch(
        Tls,
        "auto-tls",
        "Make a certificate for clients if none is given: traffic is encrypted, but clients can't verify the node."
    );

    internal static readonly ConfigOption<string[]> CipherSuites = Words(
        Tls,
        "cipher-suites",
        "NAMES",
        "Cipher suites on the client ports before TLS 1.3, by their names in Go or at IANA. The peers' port "
            + "always uses the machine's."
    ) with
    {
        DerivedDefault = "the machine's",
    };

    internal static readonly ConfigOption<SslProtocols> MinVersion = Version(
        "tls-min-version",
        "Oldest TLS version on the client ports."
    ) with
    {
        Default = "TLS1.2",
    };

    internal static readonly ConfigOption<SslProtocols> MaxVersion = Version(
        "tls-max-version",
        "Newest TLS version on the client ports."
    ) with
    {
        DerivedDefault = "the newest",
    };

    private static ConfigOption<SslProtocols> Version(string name, string help) =>
        Choice(Tls, name, "VERSION", help, ("TLS1.2", SslProtocols.Tls12), ("TLS1.3", SslProtocols.Tls13));
}
