using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Common;

/// <summary>Formats quantities and errors for people.</summary>
internal static class Format
{
    public static string Duration(TimeSpan time) =>
        time switch
        {
            { TotalMinutes: < 1 } => $"{Math.Max(0, (int)time.TotalSeconds)} s",
            { TotalHours: < 1 } => $"{time.Minutes} min",
            { TotalDays: < 2, Minutes: 0 } => $"{(int)time.TotalHours} h",
            { TotalDays: < 2 } => $"{(int)time.TotalHours} h {time.Minutes} min",
            _ => $"{time.Days} days",
        };

    /// <summary>Formats a setting, such as a TTL. Unlike <see cref="Duration"/>, it omits nothing.</summary>
    public static string ExactDuration(TimeSpan time)
    {
        (double Count, string Unit)[] parts =
        [
            (Math.Floor(time.TotalHours), "h"),
            (time.Minutes, "min"),
            (time.Seconds + (time.Milliseconds / 1000.0), "s"),
        ];
        var shown = parts.Where(part => part.Count > 0).Select(part => $"{part.Count:#,0.###} {part.Unit}");
        return string.Join(' ', shown.DefaultIfEmpty("0 s"));
    }

    /// <summary>Formats a short duration in milliseconds, without the unit.</summary>
    public static string Milliseconds(TimeSpan time) =>
        time.TotalMilliseconds < 10 ? $"{time.TotalMilliseconds:0.0}" : $"{time.TotalMilliseconds:N0}";

    public static string Capitalize(string text) => char.ToUpperInvariant(text[0]) + text[1..];

    /// <summary>Formats a number with a noun whose plural ends in s.</summary>
    public static string Count(long count, string noun) => $"{count:N0} {noun}{(count == 1 ? "" : "s")}";

    /// <summary>Names the user, the address and the API of an author, or the cause of a change.</summary>
    public static string Author(Author author) =>
        string.Join(
            " · ",
            ((string[])[User(author), author.Address, author.SourceName]).Where(part => part.Length > 0)
        );

    /// <summary>Names the user and the address of an author, as far as they are known.</summary>
    public static string Client(Author author) =>
        string.Join(" · ", ((string[])[User(author), author.Address]).Where(part => part.Length > 0));

    public static string User(Author author) => Names.Show(author.User);

    /// <summary>Explains a failed request. The text outlasts its cause, so it tells of the past.</summary>
    public static string Error(Exception error) =>
        (error as KvException)?.Code switch
        {
            KvErrorCode.OutOfService => Passing(
                "The member was cut off from the majority, or lagged behind it.",
                error
            ),
            KvErrorCode.NoLeader => Passing("The cluster had no leader.", error),
            KvErrorCode.Overloaded => Passing("The member was overloaded.", error),
            KvErrorCode.NotReady => Passing("The member was still starting.", error),
            KvErrorCode.PermissionDenied =>
                "You lack the permission. Use other credentials, or ask an administrator to grant it.",
            KvErrorCode.AuthFailed or KvErrorCode.UserEmpty => "Your sign-in has ended. Sign in again.",
            _ => error.Message,
        };

    /// <summary>Shortens a text that a client has chosen, so that it cannot bloat a page.</summary>
    public static string Clip(string text, int maxLength = 200) =>
        text.Length <= maxLength
            ? text
            : text[..(char.IsHighSurrogate(text[maxLength - 1]) ? maxLength - 1 : maxLength)] + "…";

    private static string Passing(string cause, Exception error) =>
        error is KvException { Outcome: KvOutcome.Unknown }
            ? $"{cause} The request may still take effect."
            : $"{cause} Try again.";
}
