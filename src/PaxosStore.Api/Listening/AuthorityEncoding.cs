using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Api;

/// <summary>
/// Decodes the <c>:authority</c> and <c>Host</c> headers. Go clients send the configured endpoint verbatim, such as
/// <c>:2379</c>, <c>http://host:2379</c>, an endpoint list or a socket path. etcd ignores the value, but Kestrel resets
/// the stream unless it is a valid host. Only <c>--host-whitelist</c> uses the value, so this encoding decodes an
/// invalid host as an empty string, which Kestrel accepts.
/// </summary>
internal sealed partial class AuthorityEncoding : Encoding
{
    // The maximum length of a DNS name and a port, rounded up.
    private const int MaxHostLength = 300;

    private static readonly AuthorityEncoding Instance = new();

    /// <summary>Returns the encoding for a header. Kestrel's own refuses the Latin-1 that Python sends.</summary>
    internal static Encoding Select(string header) => header is ":authority" or "Host" ? Instance : UTF8;

    /// <inheritdoc/>
    public override int GetCharCount(byte[] bytes, int index, int count) =>
        IsHost(bytes.AsSpan(index, count)) ? count : 0;

    /// <inheritdoc/>
    public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex)
    {
        var source = bytes.AsSpan(byteIndex, byteCount);
        return IsHost(source) ? ASCII.GetChars(source, chars.AsSpan(charIndex)) : 0;
    }

    /// <inheritdoc/>
    public override int GetMaxCharCount(int byteCount) => byteCount;

    /// <inheritdoc/>
    public override int GetByteCount(char[] chars, int index, int count) => ASCII.GetByteCount(chars, index, count);

    /// <inheritdoc/>
    public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) =>
        ASCII.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

    /// <inheritdoc/>
    public override int GetMaxByteCount(int charCount) => ASCII.GetMaxByteCount(charCount);

    private static bool IsHost(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > MaxHostLength)
        {
            return false;
        }

        Span<char> text = stackalloc char[MaxHostLength];
        return Host().IsMatch(text[..Latin1.GetChars(bytes, text)]);
    }

    // Stricter than the web server's own rule, so the web server accepts every match.
    [GeneratedRegex(@"^([0-9A-Za-z._-]+|\[[0-9A-Fa-f:.]{3,}\])(:[0-9]+)?\z", RegexOptions.CultureInvariant)]
    private static partial Regex Host();
}
