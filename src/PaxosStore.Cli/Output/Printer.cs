using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Client;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace PaxosStore.Cli.Output;

/// <summary>
/// Writes a command's result as text or JSON. No text is parsed as markup, and none can control the terminal.
/// </summary>
internal sealed class Printer(Terminal terminal, bool isJson)
{
    private const int BufferBytes = 64 << 10;

    private static readonly JsonSerializerOptions JsonLineOptions = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        Converters = { new JsonStringEnumConverter<Verdict>(JsonNamingPolicy.SnakeCaseLower) },
        TypeInfoResolver = OutputJson.Default,
    };

    private static readonly JsonSerializerOptions JsonOptions = new(JsonLineOptions)
    {
        WriteIndented = true,
        NewLine = "\n",
    };

    private Stream _output = terminal.Output;

    internal bool IsJson => isJson;

    internal bool IsTerminal => terminal.Width is not null;

    /// <summary>Gets the command's arguments. A message that repeats one shows its line feeds as <c>\n</c>.</summary>
    internal IReadOnlyList<string> Arguments { get; init; } = [];

    /// <summary>Writes a line to standard error.</summary>
    internal void Warn(string text) => terminal.Error.WriteLine(Escape(text));

    internal void Line(string text) => Write(Escape(text) + "\n");

    /// <summary>Empties the terminal, for the next frame of a live table.</summary>
    internal void ClearScreen() => Write("\e[H\e[2J");

    /// <summary>Writes the text, or the object if the output is JSON.</summary>
    internal void Result<T>(string text, T json)
    {
        if (isJson)
        {
            Json(json);
        }
        else
        {
            Line(text);
        }
    }

    internal void Json<T>(T value)
    {
        JsonSerializer.Serialize(_output, value, GetContract<T>());
        Write("\n");
    }

    /// <summary>Writes a JSON array without holding its items in memory.</summary>
    internal void JsonArray(IEnumerable<JsonObject> items) => Json(items);

    /// <summary>
    /// Collects the output into large writes until the result is disposed, because a system call for each line takes
    /// longer than all else. It is not for output that somebody waits for, such as that of a watch.
    /// </summary>
    internal IDisposable Buffer() => new Buffering(this);

    /// <summary>Writes one object of an endless series.</summary>
    internal void JsonLine(JsonObject value) => Write(value.ToJsonString(JsonLineOptions) + "\n");

    /// <summary>Writes a JSON array without holding its items in memory.</summary>
    internal async Task JsonArrayAsync(IAsyncEnumerable<JsonObject> items, CancellationToken cancellation)
    {
        var contract = GetContract<IAsyncEnumerable<JsonObject>>();
        await JsonSerializer.SerializeAsync(_output, items, contract, cancellation);
        Write("\n");
    }

    /// <summary>Writes a key or a value: unchanged to a pipe, escaped to a terminal.</summary>
    /// <param name="bytes">The key or the value.</param>
    /// <param name="endLine">Whether a line feed follows in a pipe too.</param>
    internal void Bytes(Bytes bytes, bool endLine = true)
    {
        if (IsTerminal)
        {
            Write(SafeText.Escape(bytes.Memory.Span, keepLines: true) + "\n");
            return;
        }

        Write(bytes.Memory.Span);
        Write(endLine ? "\n" : "");
    }

    /// <summary>Writes rows as a table, or as a JSON array of the row objects. It enumerates the rows twice.</summary>
    internal void Table<TRow>(IEnumerable<TRow> rows, params Column<TRow>[] columns)
    {
        if (isJson)
        {
            Json(rows.ToArray());
            return;
        }

        var layout = new TableLayout<TRow>(rows, columns, terminal.Width);
        using var buffer = Buffer();
        using var text = new StringWriter();
        var console = CreateConsole(text, layout.LastWidth ?? short.MaxValue);
        var indentedBreak = "\n" + new string(' ', layout.LastStart);
        Render(new Text(layout.Header, new Style(decoration: Decoration.Bold)), short.MaxValue);
        foreach (var row in rows)
        {
            var (start, last) = layout.Place(row);
            if (TableLayout<TRow>.WidthOf(last) > layout.LastWidth)
            {
                console.Write(new Text(last));
                last = string.Join(indentedBreak, TakeLines(text));
            }

            Write((start + last).TrimEnd() + "\n");
        }
    }

    /// <summary>Writes a widget at a width in columns, with colors only on a terminal.</summary>
    internal void Render(IRenderable widget, int width)
    {
        using var text = new StringWriter();
        CreateConsole(text, width).Write(widget);
        Write(string.Join('\n', TakeLines(text)) + "\n");
    }

    /// <summary>A message may have lines of its own, but a name must not add one that looks like ours.</summary>
    private string Escape(string text)
    {
        foreach (var argument in Arguments.Where(word => word.Contains('\n')).OrderByDescending(word => word.Length))
        {
            text = text.Replace(argument, SafeText.Escape(argument), StringComparison.Ordinal);
        }

        return SafeText.Escape(text.Replace("\r\n", "\n", StringComparison.Ordinal), keepLines: true);
    }

    private static string[] TakeLines(StringWriter text)
    {
        var lines = text.ToString().TrimEnd().Split('\n');
        text.GetStringBuilder().Clear();
        return Array.ConvertAll(lines, line => line.TrimEnd());
    }

    private static JsonTypeInfo<T> GetContract<T>() => (JsonTypeInfo<T>)JsonOptions.GetTypeInfo(typeof(T));

    private IAnsiConsole CreateConsole(StringWriter text, int width)
    {
        var console = AnsiConsole.Create(
            new AnsiConsoleSettings
            {
                Out = new AnsiConsoleOutput(text),
                Ansi = IsTerminal ? AnsiSupport.Detect : AnsiSupport.No,
                Enrichment = new ProfileEnrichment { UseDefaultEnrichers = false },
            }
        );
        console.Profile.Width = width;
        return console;
    }

    private void Write(string text) => Write(Encoding.UTF8.GetBytes(text));

    private void Write(ReadOnlySpan<byte> bytes) => _output.Write(bytes);

    private sealed class Buffering : IDisposable
    {
        private readonly Printer _printer;
        private readonly Stream _unbuffered;

        public Buffering(Printer printer)
        {
            (_printer, _unbuffered) = (printer, printer._output);
            printer._output = new BufferedStream(_unbuffered, BufferBytes);
        }

        public void Dispose()
        {
            var buffered = _printer._output;
            _printer._output = _unbuffered;
            buffered.Flush();
        }
    }
}
