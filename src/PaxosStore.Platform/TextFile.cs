using System.Text;
using System.Text.Unicode;

namespace PaxosStore.Platform;

/// <summary>
/// Reads what a user has written: UTF-8, or the UTF-16 or UTF-32 that a byte order mark announces. The runtime's own
/// readers turn invalid bytes into U+FFFD, so that a path names another directory and different passwords become equal.
/// </summary>
public static class TextFile
{
    /// <summary>The size of the largest file, unless its reader has a limit of its own.</summary>
    public const int MaxBytes = 4 << 20;

    private const int MaxLineLength = 64 << 10;

    /// <summary>Returns the text of a file, without its byte order mark.</summary>
    /// <exception cref="IOException">The file is unreadable, too large or no text. The message names it.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not read the file.</exception>
    public static string Read(string path, int maxBytes = MaxBytes) => Decode(ReadBytes(path, maxBytes), path);

    /// <summary>Returns the lines of a file that are not empty, with any kind of line end.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static string[] ReadLines(string path) =>
        Read(path).Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns the bytes of a file that need not be text, such as a revocation list.</summary>
    /// <exception cref="IOException">The file is unreadable or too large. The message names it.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not read the file.</exception>
    public static byte[] ReadBytes(string path, int maxBytes = MaxBytes)
    {
        if (Directory.Exists(path))
        {
            // The runtime would report that access is denied.
            throw new IOException($"{path} is a directory: name a file");
        }

        // A pipe or a device has no length, so only reading finds the size.
        using var file = File.OpenRead(path);
        using var content = new MemoryStream();
        var buffer = new byte[16 << 10];
        while (file.Read(buffer) is > 0 and var count)
        {
            content.Write(buffer, 0, count);
            if (content.Length > maxBytes)
            {
                throw new IOException($"{path} is larger than {Units.Size(maxBytes)}: check that it is the right file");
            }
        }

        return content.ToArray();
    }

    /// <summary>Returns the text in the bytes of a file.</summary>
    /// <param name="bytes">The whole file.</param>
    /// <param name="name">The file's name, for the error.</param>
    /// <exception cref="IOException">The bytes are no text.</exception>
    public static string Decode(byte[] bytes, string name)
    {
        using var reader = new StreamReader(new MemoryStream(bytes));
        var text = reader.ReadToEnd();

        // In valid UTF-8, U+FFFD is the user's own character.
        if (text.IndexOf('\uFFFD', StringComparison.Ordinal) is >= 0 and var damage && !Utf8.IsValid(bytes))
        {
            var line = text.AsSpan(0, damage).Count('\n') + 1;
            var expected = reader.CurrentEncoding.WebName.ToUpperInvariant();
            throw new IOException($"{name}, line {line}: the text is not valid {expected}: save it as UTF-8");
        }

        // UTF-16 without a mark is often valid UTF-8, with a zero byte beside each letter.
        return text.Contains('\0', StringComparison.Ordinal)
            ? throw new IOException($"{name} has zero bytes, so it is no text in UTF-8: save it as UTF-8")
            : text;
    }

    /// <summary>Returns the first line of a stream, and does not wait for the stream's end.</summary>
    /// <exception cref="IOException">The line is too long or no text.</exception>
    public static async Task<string> ReadLineAsync(Stream input, string name, CancellationToken cancellation)
    {
        using var reader = new StreamReader(input, leaveOpen: true);
        var line = new StringBuilder();
        var next = new char[1];
        while (await reader.ReadAsync(next, cancellation).ConfigureAwait(false) > 0 && next[0] is not ('\r' or '\n'))
        {
            if (line.Append(next[0]).Length > MaxLineLength)
            {
                throw new IOException($"{name} is longer than {MaxLineLength} characters: give one short line");
            }
        }

        return FindDamage(line.ToString(), name) is { } error ? throw new IOException(error) : line.ToString();
    }

    /// <summary>
    /// Checks text that the runtime has decoded already, such as an argument or a variable. Its bytes are lost by
    /// then, and only U+FFFD shows that they were invalid.
    /// </summary>
    /// <returns>An error that has the name but not the text, which may be a password; or null.</returns>
    public static string? FindDamage(string text, string name) =>
        text.AsSpan().ContainsAny('\uFFFD', '\0')
            ? $"{name} is not valid UTF-8: convert it, or switch the terminal or the script to UTF-8"
            : null;
}
