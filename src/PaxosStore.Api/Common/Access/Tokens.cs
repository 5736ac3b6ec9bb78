using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace PaxosStore.Api.Common;

/// <summary>
/// Simple tokens: sixteen letters, a dot, a number. The log and the state hold only their digests, so nobody can sign
/// in with what a journal or a backup contains.
/// </summary>
internal static class Tokens
{
    private const string Letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    private const int LetterCount = 16;

    // 128 bits, more than the randomness of the letters.
    private const int IdDigits = 32;

    /// <summary>Makes a random token.</summary>
    /// <param name="number">The number after the dot. It has no meaning.</param>
    internal static string Draw(long number) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{RandomNumberGenerator.GetString(Letters, LetterCount)}.{number}"
        );

    /// <summary>The state's id of a token.</summary>
    internal static string Id(string token) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)))[..IdDigits];
}
