using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// Reads the headers <c>:authority</c> and <c>Host</c>. Go clients write the operator's text there: <c>:2379</c>,
/// <c>http://host:2379</c>, a list of endpoints, the path of a socket. etcd ignores it, but the web server resets a
/// stream whose authority is no host. Only <c>--host-whitelist</c> needs the name, so this encoding reads any other
/// text as an empty name, which the web server accepts.
/// </summary>
internal sealed partial class AuthorityEncoding : Encoding
{
    // The longest name in DNS, a port, and some room.
    private const int LongestHost = 300;

    private static readonly AuthorityEncoding Instance = new();

    /// <summary>Selects the encoding of a header; null stands for the web server's own.</summary>
    internal static Encoding? Select(string header) => header is ":authority" or "Host" ? Instance : null;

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
        if (bytes.Length > LongestHost)
        {
            return false;
        }

        Span<char> text = stackalloc char[LongestHost];
        return Host().IsMatch(text[..Latin1.GetChars(bytes, text)]);
    }

    // Stricter than the web server's own rule, so the web server accepts every match.
    [GeneratedRegex(@"^([0-9A-Za-z._-]+|\[[0-9A-Fa-f:.]{3,}\])(:[0-9]+)?\z", RegexOptions.CultureInvariant)]
    private static partial Regex Host();
}
