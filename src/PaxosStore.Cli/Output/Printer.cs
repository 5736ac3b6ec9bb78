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
    private const int ColumnGap = 2;
    private const int MinLastColumnWidth = 24;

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

    internal bool IsJson => isJson;

    internal bool IsTerminal => terminal.Width is not null;

    /// <summary>Writes a line to standard error.</summary>
    internal void Warn(string text) =>
        terminal.Error.WriteLine(Format.Escape(text.ReplaceLineEndings("\n"), keepLines: true));

    internal void Line(string text) => Write(Format.Escape(text.ReplaceLineEndings("\n"), keepLines: true) + "\n");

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

    internal void Json<T>(T value) => Write(JsonSerializer.Serialize(value, GetContract<T>()) + "\n");

    /// <summary>Writes one object of an endless series.</summary>
    internal void JsonLine(JsonObject value) => Write(value.ToJsonString(JsonLineOptions) + "\n");

    /// <summary>Writes a JSON array without holding its items in memory.</summary>
    internal async Task JsonArrayAsync(IAsyncEnumerable<JsonObject> items, CancellationToken cancellation)
    {
        var contract = GetContract<IAsyncEnumerable<JsonObject>>();
        await JsonSerializer.SerializeAsync(terminal.Output, items, contract, cancellation);
        Write("\n");
    }

    /// <summary>Writes a key or a value: unchanged to a pipe, escaped to a terminal.</summary>
    /// <param name="bytes">The key or the value.</param>
    /// <param name="endLine">Whether a line feed follows in a pipe too.</param>
    internal void Bytes(Bytes bytes, bool endLine = true)
    {
        if (IsTerminal)
        {
            Write(Format.Escape(bytes.Memory.Span, keepLines: true) + "\n");
            return;
        }

        Write(bytes.Memory.Span);
        Write(endLine ? "\n" : "");
    }

    /// <summary>Writes rows as a table, or as a JSON array of the row objects.</summary>
    internal void Table<TRow>(IReadOnlyList<TRow> rows, params Column<TRow>[] columns)
    {
        if (isJson)
        {
            Json(rows.ToArray());
            return;
        }

        var widths = columns.ToDictionary(
            column => column,
            column => rows.Select(column.GetText).Append(column.Header).Max(text => text.GetCellWidth())
        );
        int GetStart() => columns.SkipLast(1).Sum(column => widths[column] + ColumnGap);
        int GetMinWidth() => GetStart() + Math.Min(widths[columns[^1]], MinLastColumnWidth);
        while (GetMinWidth() > terminal.Width && Array.FindLast(columns, column => column.IsDetail) is { } detail)
        {
            columns = [.. columns.Except([detail])];
        }

        // Only the last column wraps. Without room for that, the terminal breaks the lines.
        var width = GetMinWidth() <= terminal.Width ? terminal.Width.Value : GetStart() + widths[columns[^1]];
        var grid = new Grid();
        foreach (var column in columns.SkipLast(1))
        {
            grid.AddColumn(new GridColumn { Width = widths[column], Padding = new Padding(0, 0, ColumnGap, 0) });
        }

        grid.AddColumn(new GridColumn { Width = width - GetStart(), Padding = new Padding(0) });
        grid.AddRow([.. columns.Select(column => new Text(column.Header, new Style(decoration: Decoration.Bold)))]);
        foreach (var row in rows)
        {
            grid.AddRow([.. columns.Select(column => new Text(column.GetText(row)))]);
        }

        Render(grid, width);
    }

    /// <summary>Writes a widget at a width in columns, with colors only on a terminal.</summary>
    internal void Render(IRenderable widget, int width)
    {
        using var text = new StringWriter();
        var console = AnsiConsole.Create(
            new AnsiConsoleSettings
            {
                Out = new AnsiConsoleOutput(text),
                Ansi = IsTerminal ? AnsiSupport.Detect : AnsiSupport.No,
                Enrichment = new ProfileEnrichment { UseDefaultEnrichers = false },
            }
        );
        console.Profile.Width = width;
        console.Write(widget);
        Write(string.Concat(text.ToString().TrimEnd().Split('\n').Select(line => line.TrimEnd() + "\n")));
    }

    private static JsonTypeInfo<T> GetContract<T>() => (JsonTypeInfo<T>)JsonOptions.GetTypeInfo(typeof(T));

    private void Write(string text) => Write(Encoding.UTF8.GetBytes(text));

    private void Write(ReadOnlySpan<byte> bytes) => terminal.Output.Write(bytes);
}
