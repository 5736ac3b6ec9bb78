using System.Globalization;

namespace PaxosStore.Tools.Campaign;

/// <summary>The arguments after the command.</summary>
internal sealed record Options
{
    public int Seed { get; init; } = -1;

    public int Runs { get; init; } = -1;

    public TimeSpan Time { get; init; } = TimeSpan.MaxValue;

    public string? Plan { get; init; }

    public string? Directory { get; init; }

    public string? Name { get; init; }

    public bool Keep { get; init; }

    public long From { get; init; }

    public long Seeds { get; init; }

    public double Seconds { get; init; }

    public long Violations { get; init; }

    /// <summary>Parses the arguments after the command.</summary>
    public static Options Parse(IReadOnlyList<string> arguments)
    {
        var options = new Options();
        for (var i = 0; i < arguments.Count; i++)
        {
            string Value() =>
                ++i < arguments.Count ? arguments[i] : throw new FormatException($"{arguments[i - 1]} needs a value");
            options = arguments[i] switch
            {
                "--seed" => options with { Seed = (int)ParseNumber(Value()) },
                "--runs" => options with { Runs = (int)ParseNumber(Value()) },
                "--plan" => options with { Plan = Value() },
                "--keep" => options with { Keep = true },
                "--from" => options with { From = ParseNumber(Value()) },
                "--seeds" => options with { Seeds = ParseNumber(Value()) },
                "--seconds" => options with { Seconds = ParseNumber(Value()) },
                "--violations" => options with { Violations = ParseNumber(Value()) },
                ['-', ..] unknown => throw new FormatException($"unknown option {unknown}"),
                [.., 's' or 'm' or 'h'] time when char.IsAsciiDigit(time[0]) => options with
                {
                    Time = ParseDuration(time),
                },
                var name => options with { Name = name, Directory = name },
            };
        }

        return options;
    }

    private static long ParseNumber(string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new FormatException($"{text} is not a number");

    private static TimeSpan ParseDuration(string text)
    {
        var count = ParseNumber(text[..^1]);
        return text[^1] switch
        {
            's' => TimeSpan.FromSeconds(count),
            'm' => TimeSpan.FromMinutes(count),
            _ => TimeSpan.FromHours(count),
        };
    }
}
