using PaxosStore.Formats.ZooKeeper;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Runs the SASL authentication of one connection.</summary>
internal sealed class SaslExchange(Client client, ZooKeeperOptions options, RefusalLog refusals)
{
    private string? _challenge;

    public bool IsAuthenticated { get; private set; }

    /// <summary>Returns the reply to a client's token, or null if authentication has failed.</summary>
    public string? Evaluate(string token)
    {
        if (options.SaslUsers.Count == 0)
        {
            refusals.SaslNotConfigured(client.Address);
            return null;
        }

        if (_challenge is not null)
        {
            return Verify(_challenge, token);
        }

        // The protocol does not name the mechanism. Only DIGEST-MD5 starts with an empty token.
        if (token.Length > 0)
        {
            refusals.SaslMechanismUnsupported(client.Address);
            return null;
        }

        _challenge = DigestMd5.CreateChallenge();
        return _challenge;
    }

    private string? Verify(string challenge, string response)
    {
        if (
            IsAuthenticated
            || DigestMd5.GetUser(response) is not { } user
            || !options.SaslUsers.TryGetValue(user, out var password)
            || DigestMd5.Verify(challenge, response, password) is not { } proof
        )
        {
            refusals.SaslFailed(client.Address);
            return null;
        }

        client.Identity.AddSaslUser(user, password, isSuper: user == options.SuperUser);
        IsAuthenticated = true;
        return proof;
    }
}
