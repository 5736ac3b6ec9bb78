using System.Text.Json;
using System.Text.Json.Serialization;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.ClientCheck;

/// <summary>The results of the client check. A later result replaces an earlier one of the same cell.</summary>
internal sealed class ResultTable
{
    public const string Ours = "PaxosStore";

    private static readonly JsonSerializerOptions Json = new()
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault,
    };

    private readonly SortedDictionary<(string Server, string Row, string Library), Experience> _cells = [];

    /// <summary>Gets the directory of the client programs.</summary>
    public static string Sources => Path.Combine(Repository.Root, "tests", "System", "clients");

    /// <summary>Gets the file with the results that the documentation shows.</summary>
    public static string Published => Path.Combine(Repository.Root, "docs", "evidence", "clients.jsonl");

    public void Set(string server, string row, string library, Experience seen) =>
        _cells[(server, row, library)] = seen;

    /// <summary>Removes the results of a run, so that earlier ones don't stand in for a run that failed.</summary>
    public void Remove(string server, Row row)
    {
        foreach (var library in Library.All)
        {
            _cells.Remove((server, row.Name, library.Name));
        }
    }

    /// <summary>Adds the results of a file, and returns this table.</summary>
    public ResultTable Load(string file)
    {
        foreach (var line in File.ReadLines(file))
        {
            var cell = JsonSerializer.Deserialize<Cell>(line, Json);
            Set(cell.Server, cell.Row, cell.Library, cell.Seen);
        }

        return this;
    }

    public void Save(string file)
    {
        var cells = _cells.Select(pair => new Cell(pair.Key.Server, pair.Key.Row, pair.Key.Library, pair.Value));
        File.WriteAllLines(file, cells.Select(cell => JsonSerializer.Serialize(cell, Json)));
    }

    /// <summary>Describes the cells in which PaxosStore is worse. Without an original's result, any loss is.</summary>
    public IEnumerable<string> FindFaults(IEnumerable<Row> rows) =>
        from row in rows
        from library in Library.All
        let ours = Find(Ours, row, library)
        let original = Find(library.Original, row, library)
        where ours?.IsWorseThan(original ?? default) == true
        select $"{row.Name}, {library.Title}: {ours}; on {library.Original}: {Describe(original)}";

    /// <summary>Returns a Markdown table for each library.</summary>
    public string ToMarkdown(IReadOnlyList<Row> rows)
    {
        var lines =
            from library in Library.All
            from row in rows
            let ours = Find(Ours, row, library)
            let original = Find(library.Original, row, library)
            where (ours ?? original) is not null
            select $"| {library.Title} | {row.Title} | {Describe(ours)} | {Describe(original)} |\n";
        return $"| library | event | {Ours} | the original |\n|---|---|---|---|\n{string.Concat(lines)}";
    }

    private static string Describe(Experience? seen) => seen?.ToString() ?? "not run";

    private Experience? Find(string server, Row row, Library library) =>
        _cells.TryGetValue((server, row.Name, library.Name), out var seen) ? seen : null;

    private readonly record struct Cell(string Server, string Row, string Library, Experience Seen);
}
