using Spectre.Console;

namespace PaxosStore.Cli.Output;

/// <summary>Asks the user and shows progress, on standard error.</summary>
internal sealed class Prompts(Terminal terminal, CancellationToken cancellation)
{
    /// <summary>Whether a user can answer.</summary>
    internal bool CanAsk => terminal.Interactive is not null;

    internal Task<string> AskAsync(string question) => Create(question).ShowAsync(terminal.Interactive!, cancellation);

    /// <summary>Asks without showing the answer.</summary>
    internal Task<string> AskSecretAsync(string question) =>
        Create(question).Secret(mask: null).ShowAsync(terminal.Interactive!, cancellation);

    /// <summary>Runs work that reports its progress as one line of text. Only a terminal shows that line.</summary>
    internal Task ShowProgressAsync(string title, Func<Action<string>, Task> work)
    {
        if (terminal.Interactive is not { } console)
        {
            return work(_ => { });
        }

        return console.Status().StartAsync(Escape(title), status => work(line => status.Status(Escape(line))));
    }

    private static TextPrompt<string> Create(string question) => new TextPrompt<string>(Escape(question)).AllowEmpty();

    private static string Escape(string text) => Markup.Escape(Format.Escape(text));
}
