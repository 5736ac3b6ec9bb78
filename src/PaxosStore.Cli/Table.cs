using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace PaxosStore.Cli;

/// <summary>Formats rows as a text table or as JSON.</summary>
internal sealed class Table(params string[] columns)
{
    private static readonly JsonWriterOptions JsonOptions = new()
    {
        Indented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    private readonly List<object[]> _rows = [];

    /// <summary>Adds a row. Cells are strings, integers or booleans.</summary>
    internal void Add(params object[] cells) => _rows.Add(cells);

    /// <summary>Formats the rows. JSON is an array of objects, or one object if there can be only one row.</summary>
    internal string Render(bool json, bool single = false) => json ? RenderJson(single) : RenderText();

    private string RenderText()
    {
        var lines = _rows.Select(row => row.Select(FormatCell).ToArray()).Prepend(columns).ToArray();
        var widths = columns.Select((_, column) => lines.Max(row => row[column].Length)).ToArray();
        var text = new StringBuilder();
        foreach (var row in lines)
        {
            text.AppendJoin("  ", row.Select((cell, column) => cell.PadRight(widths[column])));
            while (text[^1] == ' ')
            {
                text.Length--;
            }

            text.Append('\n');
        }

        return text.ToString();
    }

    private string RenderJson(bool single)
    {
        using var bytes = new MemoryStream();
        using (var writer = new Utf8JsonWriter(bytes, JsonOptions))
        {
            if (!single)
            {
                writer.WriteStartArray();
            }

            foreach (var row in _rows)
            {
                WriteRow(writer, row);
            }

            if (!single)
            {
                writer.WriteEndArray();
            }
        }

        return Encoding.UTF8.GetString(bytes.ToArray()) + "\n";
    }

    private void WriteRow(Utf8JsonWriter writer, object[] row)
    {
        writer.WriteStartObject();
        for (var i = 0; i < row.Length; i++)
        {
            writer.WritePropertyName(columns[i].Replace(' ', '_'));
            switch (row[i])
            {
                case bool flag:
                    writer.WriteBooleanValue(flag);
                    break;
                case long number:
                    writer.WriteNumberValue(number);
                    break;
                case ulong number:
                    writer.WriteNumberValue(number);
                    break;
                default:
                    writer.WriteStringValue(row[i].ToString());
                    break;
            }
        }

        writer.WriteEndObject();
    }

    private static string FormatCell(object cell) =>
        cell switch
        {
            bool flag => flag ? "yes" : "no",
            "" => "-",
            _ => Convert.ToString(cell, CultureInfo.InvariantCulture) ?? "-",
        };
}
