using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Api.Common;

/// <summary>
/// What a client shows to prove its user. The first one present counts; a client that shows none has no user.
/// </summary>
/// <param name="Token">The token that it got when it signed in.</param>
/// <param name="Login">Its user name and password.</param>
/// <param name="CertifiedUser">The user named by its certificate, which the web server has verified.</param>
internal sealed record Credentials(string? Token = null, Login? Login = null, string? CertifiedUser = null)
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>
    /// The secret of a long-lived <see cref="Kv.AclToken"/>; empty for the anonymous one. It counts before all others.
    /// </summary>
    internal string? Secret { get; init; }

    internal bool IsNone => Token is null && Secret is null && Login is null && CertifiedUser is null;

    /// <summary>
    /// Returns the user that a certificate names: the common name of its subject. Null when the subject has none or
    /// several; alternative names don't count.
    /// </summary>
    internal static string? UserOf(X509Certificate2 certificate)
    {
        string? name = null;
        foreach (var part in certificate.SubjectName.EnumerateRelativeDistinguishedNames())
        {
            if (part.HasMultipleElements || part.GetSingleElementType().Value != CommonNameOid)
            {
                continue;
            }

            if (name is not null)
            {
                return null;
            }

            name = part.GetSingleElementValue();
        }

        return string.IsNullOrEmpty(name) ? null : name;
    }
}

/// <summary>A user name with a password.</summary>
internal sealed record Login(string User, string Password);
