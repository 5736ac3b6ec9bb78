using System.Globalization;
using System.Net.Security;
using PaxosStore.Node.Options;

namespace PaxosStore.Cli;

/// <summary>The options, operands and terminal of a running command.</summary>
internal sealed class Session(Invocation invocation, Terminal terminal, CancellationToken cancellation)
{
    private const string DefaultEndpoint = "127.0.0.1:2379";
    private const int DefaultTimeoutSeconds = 10;
    private SslClientAuthenticationOptions? _tls;

    internal Terminal Terminal => terminal;

    internal CancellationToken Cancellation => cancellation;

    /// <summary>Gets the request timeout.</summary>
    internal TimeSpan Timeout => TimeSpan.FromSeconds(GetNumberOption("timeout", DefaultTimeoutSeconds, 1, 86_400));

    /// <summary>Whether the output is JSON.</summary>
    internal bool Json =>
        Option("write-out") switch
        {
            null or "table" => false,
            "json" => true,
            var other => throw Usage($"--write-out: '{other}' is neither table nor json"),
        };

    /// <summary>Addresses of the members, in the order to try them.</summary>
    internal IReadOnlyList<Uri> Endpoints
    {
        get
        {
            var texts = (Option("endpoints") ?? DefaultEndpoint).Split(
                ',',
                StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries
            );
            return texts.Length > 0
                ? [.. texts.Select(Endpoint)]
                : throw Usage("--endpoints: specify at least one address, such as 127.0.0.1:2379");
        }
    }

    /// <summary>The user's token, valid on every member; null without a user.</summary>
    internal string? Token { get; set; }

    /// <summary>Returns the user name and password, or null. Prompts for a missing password.</summary>
    internal async Task<(string Name, string Password)?> UserAsync()
    {
        if (Option("user") is not { } text)
        {
            return null;
        }

        var colon = text.IndexOf(':', StringComparison.Ordinal);
        if (colon >= 0)
        {
            return (text[..colon], text[(colon + 1)..]);
        }

        if (!terminal.Interactive)
        {
            throw Usage(
                "--user: missing password; specify NAME:PASSWORD, or set PAXOSCTL_USER to keep it out of the "
                    + "process list"
            );
        }

        await terminal.Error.WriteAsync($"Password for {text}: ");
        return (text, await terminal.Input.ReadLineAsync(cancellation) ?? "");
    }

    /// <summary>TLS settings for https endpoints; read once.</summary>
    internal SslClientAuthenticationOptions Tls => _tls ??= ClientTls.Read(this);

    internal string Operand(int index) => invocation.Operands[index];

    internal string? Option(string name) => invocation.Options.GetValueOrDefault(name);

    internal bool Has(string name) => invocation.Options.ContainsKey(name);

    /// <summary>Parses an option as an integer.</summary>
    internal long GetNumberOption(string name, long fallback, long min, long max)
    {
        if (Option(name) is not { } text)
        {
            return fallback;
        }

        return ParseInteger(text, min, max)
            ?? throw Usage($"--{name}: '{text}' is invalid; expected an integer from {min} to {max}");
    }

    /// <summary>Parses an operand as an integer.</summary>
    internal long GetNumberOperand(int index, long min) =>
        ParseInteger(Operand(index), min, long.MaxValue)
        ?? throw Usage(
            $"{invocation.Command.Operands[index]}: '{Operand(index)}' is invalid; expected an integer of at "
                + $"least {min}"
        );

    /// <summary>Parses an operand as a hexadecimal member ID.</summary>
    internal ulong MemberId(int index)
    {
        var text = Operand(index);
        var digits = text.StartsWith("0x", StringComparison.OrdinalIgnoreCase) ? text[2..] : text;
        return
            ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) && id != 0
            ? id
            : throw Usage(
                $"{invocation.Command.Operands[index]}: '{text}' is not a member ID; expected hexadecimal "
                    + "digits, see 'paxosctl member list'"
            );
    }

    internal UsageException Usage(string message) => new(message, invocation.Command);

    internal Task PrintAsync(string line) => terminal.Output.WriteLineAsync(line);

    internal Task WarnAsync(string line) => terminal.Error.WriteLineAsync(line);

    private static long? ParseInteger(string text, long min, long max) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
        && number >= min
        && number <= max
            ? number
            : null;

    private Uri Endpoint(string text)
    {
        // As in etcdctl, an address without a scheme means http, unless certificates are given.
        var full = text.Contains("://", StringComparison.Ordinal)
            ? text
            : $"{(Has("cacert") || Has("cert") ? "https" : "http")}://{text}";
        return OptionValue.ParseUrl(full.TrimEnd('/'))
            ?? throw Usage(
                $"--endpoints: '{text}' is invalid; expected addresses such as 10.0.0.1:2379,10.0.0.2:2379 or "
                    + "https://10.0.0.1:2379"
            );
    }
}
