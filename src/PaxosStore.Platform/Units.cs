namespace PaxosStore.Platform;

/// <summary>Formats quantities for people.</summary>
public static class Units
{
    private static readonly string[] SizeUnits = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

    /// <summary>Formats a number of bytes, such as <c>1.5 MiB</c>.</summary>
    public static string Size(double bytes)
    {
        var unit = 0;
        for (; bytes >= 1024 && unit < SizeUnits.Length - 1; unit++)
        {
            bytes /= 1024;
        }

        return $"{bytes:0.#} {SizeUnits[unit]}";
    }

    /// <summary>Formats a number of seconds in one unit, such as <c>3 h</c>.</summary>
    public static string Duration(double seconds) =>
        seconds switch
        {
            < 1 => $"{seconds * 1000:0} ms",
            < 120 => $"{seconds:0} s",
            < 7200 => $"{seconds / 60:0} min",
            < 172_800 => $"{seconds / 3600:0} h",
            _ => $"{seconds / 86_400:0} days",
        };

    /// <summary>Converts a stored timestamp. A damaged or hostile one becomes the nearest valid time.</summary>
    public static DateTimeOffset Time(long unixMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(
            Math.Clamp(unixMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
        );

    /// <summary>Formats a number with a noun that takes an s in the plural.</summary>
    public static string Count(long count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";
}
