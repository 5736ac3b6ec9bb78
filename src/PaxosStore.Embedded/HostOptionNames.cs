using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using PaxosStore.Node.Options;

namespace PaxosStore.Embedded;

/// <summary>Replaces the server's flags in a message with the names of <see cref="EmbeddedOptions"/>.</summary>
internal static partial class HostOptionNames
{
    private const string MembersInCode =
        ". Instead of 'paxosctl member', another member's host can call PaxosStoreClient.Members: AddAsync adds a "
        + "member, and RemoveAsync followed by AddAsync replaces one";

    /// <summary>The flags that have an option of their own. The others belong in Settings.</summary>
    private static readonly Dictionary<string, string> Names = new()
    {
        [NodeOptions.Name.Name] = nameof(EmbeddedOptions.Name),
        [NodeOptions.DataDir.Name] = nameof(EmbeddedOptions.DataDirectory),
        [NodeOptions.InitialCluster.Name] = nameof(EmbeddedOptions.Members),
        [NodeOptions.AdvertisePeerUrls.Name] = nameof(EmbeddedOptions.Members),
        [NodeOptions.Join.Name] = nameof(EmbeddedOptions.Join),
        [NodeOptions.ListenPeerUrls.Name] = nameof(EmbeddedOptions.ListenPeerUrl),
        [NodeOptions.ListenClientUrls.Name] = nameof(EmbeddedOptions.ListenClientUrl),
    };

    internal static string Translate(string message)
    {
        var translated = Flag().Replace(message, Rename);
        return message.Contains("paxosctl member", StringComparison.Ordinal) ? translated + MembersInCode : translated;
    }

    private static string Rename(Match match)
    {
        var flag = match.Groups["flag"].Value;
        return NodeOptions.All.Any(option => option.Name == flag)
            ? Names.GetValueOrDefault(flag, $"{nameof(EmbeddedOptions.Settings)}:{flag}")
            : match.Value;
    }

    // A paxosctl command keeps its flags. A name without leading dashes must have several words, outside a path.
    [GeneratedRegex(@"['(]paxosctl [^')]*|--(?<flag>[a-z-]+)|(?<![\w:/\\.-])(?<flag>[a-z]+(-[a-z]+)+)(?![\w/\\-])")]
    private static partial Regex Flag();

    /// <summary>Translates the messages of a member's log.</summary>
    internal sealed class Logger(ILogger inner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => inner.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => inner.Log(logLevel, eventId, state, exception, (values, error) => Translate(formatter(values, error)));
    }
}
