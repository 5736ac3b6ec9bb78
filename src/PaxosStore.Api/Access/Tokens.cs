using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace PaxosStore.Api;

/// <summary>
/// Creates simple tokens, which consist of sixteen letters, a dot and a number. Only their hashes are stored, so
/// journals and backups contain no usable tokens.
/// </summary>
internal static class Tokens
{
    private const string Letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    private const int LetterCount = 16;

    // 128 bits, which exceeds the entropy of the letters.
    private const int IdDigits = 32;

    /// <summary>Generates a random token.</summary>
    /// <param name="number">The number after the dot. It has no meaning.</param>
    internal static string Generate(long number) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{RandomNumberGenerator.GetString(Letters, LetterCount)}.{number}"
        );

    /// <summary>Returns the hash under which a token is stored.</summary>
    internal static string Id(string token) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)))[..IdDigits];
}
