namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Values at and beyond the limits of their types.</summary>
internal static class Extremes
{
    public static readonly long[] Numbers =
    [
        0,
        1,
        -1,
        -2,
        65535,
        65536,
        int.MaxValue,
        int.MinValue,
        uint.MaxValue,
        1L << 40,
        long.MaxValue,
        long.MinValue,
    ];

    public static readonly string[] Texts =
    [
        "",
        " ",
        "\0",
        "a\0b",
        "/",
        "//",
        ".",
        "a..b",
        "*",
        "(",
        "\"",
        "\r\n",
        "\u0130\uffff",
        "\U0001F600",
        "n1",
        "consul",
        "serfHealth",
        "::1",
        "0",
        "-1",
        "9223372036854775807",
        "18446744073709551615",
        "1e999",
        "1ns",
        "-1s",
        "10s",
        "2562047h",
        "99999999999999999999h",
        "0001-01-01T00:00:00+14:00",
        "9999-12-31T23:59:59Z",
        "00000000-0000-0000-0000-000000000000",
        "ffffffff-ffff-ffff-ffff-ffffffffffff",
        "/zookeeper/quota",
        new('x', 64),
        new('x', 300),
        new('(', 2000),
        string.Concat(Enumerable.Repeat("/a", 1000)),
    ];

    public static T Pick<T>(this Random random, params T[] choices) => choices[random.Next(choices.Length)];
}
