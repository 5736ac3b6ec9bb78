namespace PaxosStore.Tools.Benchmarks;

/// <summary>A Markdown table of numbers. The first column names the rows; a missing number appears as a dash.</summary>
internal sealed class Table<TRow>(string heading, IReadOnlyList<TRow> rows)
{
    private readonly List<(string Heading, Func<TRow, string> Cell)> _columns = [(heading, row => $"{row}")];

    /// <summary>Adds a column with a numeric format such as "F2".</summary>
    public Table<TRow> Add(string title, string format, Func<TRow, double> value) => Add(title, _ => format, value);

    /// <summary>Adds a column whose format depends on the row.</summary>
    public Table<TRow> Add(string title, Func<TRow, string> format, Func<TRow, double> value)
    {
        _columns.Add((title, row => double.IsFinite(value(row)) ? value(row).ToString(format(row)) : "–"));
        return this;
    }

    public override string ToString()
    {
        string[] lines =
        [
            Line(_columns.Select(column => column.Heading)),
            "|---|" + string.Concat(_columns.Skip(1).Select(_ => "--:|")),
            .. rows.Select(row => Line(_columns.Select(column => column.Cell(row)))),
        ];
        return string.Join('\n', lines);
    }

    private static string Line(IEnumerable<string> cells) => $"| {string.Join(" | ", cells)} |";
}
