using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Node.Network.Tls;

/// <summary>
/// The parts of a remote certificate chain that are checked again while its connection is open. A revocation or the
/// removal of its CA ends the connection; an expiry does not.
/// </summary>
public sealed class AcceptedChain
{
    private readonly string[] _revocationKeys;
    private readonly string _anchor;

    /// <param name="chain">The remote certificate first, and the trusted CA last.</param>
    internal AcceptedChain(IReadOnlyList<X509Certificate2> chain)
    {
        Subject = chain[0].Subject;
        _revocationKeys = [.. chain.Select(RevocationList.KeyOf)];
        _anchor = TlsMaterial.IdentifyAuthority(chain[^1]);
    }

    internal string Subject { get; }

    /// <summary>Returns why the files no longer admit the certificate, or null.</summary>
    internal string? GetRefusal(TlsMaterial material)
    {
        if (Array.Exists(_revocationKeys, material.Revoked.Contains))
        {
            return "the certificate is in the revocation list";
        }

        return material.Trusts(_anchor) ? null : "its CA has left the trusted CA file";
    }
}
