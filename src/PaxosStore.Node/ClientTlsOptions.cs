using System.Net.Security;
using System.Security.Authentication;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node;

/// <summary>The TLS options of the client ports.</summary>
/// <param name="Settings">The certificates, TLS versions and cipher suites.</param>
public sealed record ClientTlsOptions(TlsSettings Settings)
{
    // As in etcd, the TLS 1.3 cipher suites are not configurable.
    private static readonly TlsCipherSuite[] Tls13Suites =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
    ];

    /// <summary>The allowed TLS versions.</summary>
    public SslProtocols Protocols => Settings.Protocols;

    /// <summary>The allowed cipher suites, or empty for the system defaults.</summary>
    public IReadOnlyList<TlsCipherSuite> CipherSuites => Settings.CipherSuites;

    /// <exception cref="MemberStartupException">A cipher suite is unknown, or the version range is empty.</exception>
    public static ClientTlsOptions Read(OptionValues values)
    {
        var settings = new TlsSettings
        {
            Names = values.Names,
            CertFile = values.Get<string>("cert-file"),
            KeyFile = values.Get<string>("key-file"),
            TrustedCaFile = values.Get<string>("trusted-ca-file"),
            CrlFile = values.Get<string>("client-crl-file"),
            ClientCertAuth = values.Get<bool>("client-cert-auth"),
            Auto = values.Get<bool>("auto-tls"),
            AllowedHosts = values.Get<string[]>("client-cert-allowed-hostname"),
            SelfSignedYears = values.Get<int>("self-signed-cert-validity"),
        };
        var protocols = GetProtocolsBetween(
            values.Names,
            values.Get<string>("tls-min-version"),
            values.Get<string?>("tls-max-version")
        );
        var suites = ParseSuites(values, protocols);
        return new ClientTlsOptions(settings with { Protocols = protocols, CipherSuites = suites });
    }

    /// <summary>
    /// Gives the peer port the minimum version and the cipher suites too, as etcd does. That port always accepts
    /// TLS 1.3, so that a list of suites for the clients' certificates can't cut the members off from each other.
    /// </summary>
    public TlsSettings Restrict(TlsSettings peer) =>
        peer with
        {
            Protocols = Protocols == SslProtocols.Tls13 ? Protocols : SslProtocols.None,
            CipherSuites = CipherSuites.Count == 0 ? [] : [.. CipherSuites.Union(Tls13Suites)],
        };

    private static SslProtocols GetProtocolsBetween(OptionNames names, string min, string? max) =>
        (min, max) switch
        {
            ("TLS1.3", "TLS1.2") => throw new MemberStartupException(
                $"{names.Of("tls-min-version")} is newer than {names.Of("tls-max-version")}: no TLS version is allowed"
            ),
            ("TLS1.3", _) => SslProtocols.Tls13,
            (_, "TLS1.2") => SslProtocols.Tls12,
            _ => SslProtocols.Tls12 | SslProtocols.Tls13,
        };

    private static TlsCipherSuite[] ParseSuites(OptionValues values, SslProtocols protocols)
    {
        var names = values.Get<string[]>("cipher-suites");
        if (names.Length == 0)
        {
            return [];
        }

        var suites = names.Select(name => ParseSuite(name, values.Names.Of("cipher-suites"))).ToArray();
        return protocols.HasFlag(SslProtocols.Tls13) ? [.. suites.Union(Tls13Suites)] : suites;
    }

    private static TlsCipherSuite ParseSuite(string name, string option)
    {
        // Go omits the hash from these names.
        var full = name.EndsWith("_CHACHA20_POLY1305", StringComparison.Ordinal) ? name + "_SHA256" : name;
        if (Enum.TryParse<TlsCipherSuite>(full, out var suite) && Enum.IsDefined(suite) && !char.IsDigit(name[0]))
        {
            return suite;
        }

        var near = NameSuggestions.Find(full, Enum.GetNames<TlsCipherSuite>());
        throw new MemberStartupException(
            $"{option}: '{name}' is not known" + (near is null ? "" : $"; did you mean {near}?")
        );
    }
}
