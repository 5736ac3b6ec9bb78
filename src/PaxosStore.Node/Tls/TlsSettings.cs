namespace PaxosStore.Node.Tls;

/// <summary>The operator's TLS settings for the client ports or the peers' port.</summary>
public sealed record TlsSettings
{
    /// <summary>Prefix of the flags' names, for messages: empty for clients, <c>peer-</c> for peers.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>File with this node's certificate, followed by its intermediates (PEM); empty = none.</summary>
    public string CertFile { get; init; } = "";

    /// <summary>File with the private key.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary>File with the authorities of the other side's certificates.</summary>
    public string TrustedCaFile { get; init; } = "";

    /// <summary>File with revocation lists.</summary>
    public string CrlFile { get; init; } = "";

    /// <summary>The other side must send a certificate.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>The node makes a certificate if none is given. Nobody can verify it.</summary>
    public bool Auto { get; init; }

    /// <summary>Common names, one of which the other side's certificate must have; empty = any.</summary>
    public IReadOnlyList<string> AllowedNames { get; init; } = [];

    /// <summary>Host names, one of which the other side's certificate must contain; empty = any.</summary>
    public IReadOnlyList<string> AllowedHosts { get; init; } = [];

    /// <summary>Years that a certificate made by the node is valid.</summary>
    public int SelfSignedYears { get; init; } = 1;

    /// <summary>
    /// Whether the other side must send a certificate. As in etcd, naming an authority requires it too.
    /// </summary>
    public bool IsMutual => ClientCertAuth || TrustedCaFile.Length > 0;

    /// <summary>The operator gives a certificate or a key.</summary>
    public bool HasFiles => CertFile.Length > 0 || KeyFile.Length > 0;

    /// <summary>The node makes the certificate. As in etcd, given files take precedence.</summary>
    public bool IsSelfSigned => Auto && !HasFiles;

    /// <summary>The full flag for a name without prefix.</summary>
    internal string Flag(string name) =>
        name switch
        {
            "crl-file" when Prefix.Length == 0 => "--client-crl-file",
            _ => $"--{Prefix}{name}",
        };

    /// <summary>Checks the settings against each other, before any file is read.</summary>
    /// <exception cref="NodeStartupException">A setting is missing or contradicts another one.</exception>
    public void Check(Uri url)
    {
        ArgumentNullException.ThrowIfNull(url);
        if (!HasFiles && !Auto)
        {
            throw new NodeStartupException(
                $"{url} is https: give the certificate with {Flag("cert-file")} and {Flag("key-file")}, or "
                    + $"have one made with {Flag("auto-tls")}"
            );
        }

        if (HasFiles && (CertFile.Length == 0 || KeyFile.Length == 0))
        {
            var (given, missing) = CertFile.Length > 0 ? ("cert-file", "key-file") : ("key-file", "cert-file");
            throw new NodeStartupException($"{Flag(given)} is given without {Flag(missing)}: give both");
        }

        if (IsMutual && TrustedCaFile.Length == 0)
        {
            throw new NodeStartupException(
                $"{Flag("client-cert-auth")} is set: name the authorities whose certificates are accepted "
                    + $"with {Flag("trusted-ca-file")}"
            );
        }

        if (AllowedNames.Count > 0 && AllowedHosts.Count > 0)
        {
            throw new NodeStartupException(
                $"{Flag("cert-allowed-cn")} and {Flag("cert-allowed-hostname")} exclude each other: give one of them"
            );
        }

        if (!IsMutual && (AllowedNames.Count > 0 || AllowedHosts.Count > 0 || CrlFile.Length > 0))
        {
            throw new NodeStartupException(
                "the settings restrict which certificates are accepted, but require none: add "
                    + $"{Flag("client-cert-auth")} and {Flag("trusted-ca-file")}"
            );
        }
    }
}
