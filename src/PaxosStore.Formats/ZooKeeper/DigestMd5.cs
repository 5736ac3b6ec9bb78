using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Formats.ZooKeeper;

/// <summary>Both sides of SASL DIGEST-MD5 (RFC 2831) as ZooKeeper uses it: for authentication only.</summary>
public static partial class DigestMd5
{
    private const string Realm = "zk-sasl-md5";
    private const string DigestUri = "zookeeper/" + Realm;
    private const string NonceCount = "00000001";
    private const string ClientMethod = "AUTHENTICATE";
    private const int MaxMessageLength = 4096;

    /// <summary>Creates the server's first message, with a new nonce.</summary>
    public static string CreateChallenge() =>
        $"realm=\"{Realm}\",nonce=\"{CreateNonce()}\",charset=utf-8,algorithm=md5-sess";

    /// <summary>Creates the client's response to a challenge.</summary>
    public static string CreateResponse(string challenge, string user, string password)
    {
        var nonce = GetField(challenge, "nonce") ?? "";
        var fields =
            $"charset=utf-8,username={Quote(user)},realm=\"{Realm}\",nonce={Quote(nonce)},nc={NonceCount},"
            + $"cnonce=\"{CreateNonce()}\",digest-uri=\"{DigestUri}\",qop=auth";
        return $"{fields},response={Sign(ClientMethod, HashSecret(user, password, PreferLatin1), nonce, fields)}";
    }

    /// <summary>Returns the user that a response names, or null if it names none.</summary>
    public static string? GetUser(string response) => GetField(response, "username");

    /// <summary>Returns the server's final message, or null if the response does not prove the password.</summary>
    public static string? Verify(string challenge, string response, string password)
    {
        var user = GetUser(response) ?? "";
        var nonce = GetField(challenge, "nonce") ?? "";
        var received = Encoding.UTF8.GetBytes(GetField(response, "response") ?? "");

        // Java follows the RFC and prefers Latin-1. kazoo always uses UTF-8.
        byte[][] secrets =
        [
            HashSecret(user, password, PreferLatin1),
            HashSecret(user, password, Encoding.UTF8.GetBytes),
        ];
        foreach (var secret in secrets)
        {
            var expected = Encoding.UTF8.GetBytes(Sign(ClientMethod, secret, nonce, response));
            if (CryptographicOperations.FixedTimeEquals(expected, received))
            {
                return "rspauth=" + Sign(method: "", secret, nonce, response);
            }
        }

        return null;
    }

    // The signature covers the expected nonce, count, URI and protection, so a response with other values fails.
    private static string Sign(string method, byte[] secret, string nonce, string response)
    {
        var clientNonce = GetField(response, "cnonce");
        var authorization = GetField(response, "authzid") is { } id ? ":" + id : "";
        var session = HashToHex([.. secret, .. Encoding.UTF8.GetBytes($":{nonce}:{clientNonce}{authorization}")]);
        var target = HashToHex(Encoding.UTF8.GetBytes($"{method}:{DigestUri}"));
        return HashToHex(Encoding.UTF8.GetBytes($"{session}:{nonce}:{NonceCount}:{clientNonce}:auth:{target}"));
    }

#pragma warning disable CA5351 // The mechanism fixes the hash function.
    private static byte[] HashSecret(string user, string password, Func<string, byte[]> encode) =>
        MD5.HashData([.. encode($"{user}:{Realm}:"), .. encode(password)]);

    private static string HashToHex(byte[] bytes) => Convert.ToHexStringLower(MD5.HashData(bytes));
#pragma warning restore CA5351

    private static byte[] PreferLatin1(string text) =>
        (text.All(c => c <= byte.MaxValue) ? Encoding.Latin1 : Encoding.UTF8).GetBytes(text);

    private static string CreateNonce() => RandomNumberGenerator.GetHexString(40);

    private static string Quote(string text) => $"\"{SpecialPattern().Replace(text, @"\$0")}\"";

    private static string? GetField(string message, string name)
    {
        if (message.Length > MaxMessageLength)
        {
            return null;
        }

        var match = FieldPattern().Matches(message).FirstOrDefault(found => found.Groups["name"].Value == name);
        return match is null ? null : EscapePattern().Replace(match.Groups["value"].Value, "$1");
    }

    [GeneratedRegex("""\G[\s,]*(?<name>[\w-]+)=("(?<value>(\\.|[^"\\])*)"|(?<value>[^\s,"]*))""")]
    private static partial Regex FieldPattern();

    [GeneratedRegex(@"\\(.)")]
    private static partial Regex EscapePattern();

    [GeneratedRegex("""["\\]""")]
    private static partial Regex SpecialPattern();
}
