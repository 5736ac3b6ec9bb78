namespace PaxosStore.Server.Options;

/// <summary>The warnings of a start. All settings without an effect share one, so that they bury no other.</summary>
internal sealed class Notices : List<string>
{
    private readonly List<(string Source, string Reason)> _ignored = [];

    /// <summary>Notes a setting of etcd that has no effect.</summary>
    internal void Ignore(string source, string reason) => _ignored.Add((source, reason));

    internal IReadOnlyList<string> ToLines() =>
        _ignored switch
        {
            [] => this,
            [var (source, reason)] => [$"{source} has no effect: {reason}", .. this],
            _ => [$"these settings have no effect: {string.Join("; ", DescribeIgnored())}", .. this],
        };

    private IEnumerable<string> DescribeIgnored() =>
        from setting in _ignored
        group setting.Source by setting.Reason into sources
        select $"{string.Join(", ", sources)} ({sources.Key})";
}
