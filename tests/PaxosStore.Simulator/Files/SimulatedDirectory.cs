using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Files;

/// <summary>A directory. A power failure may undo each creation, rename and deletion that is not flushed.</summary>
internal sealed class SimulatedDirectory
{
    private SortedDictionary<string, SimulatedFile> _durable = new(StringComparer.Ordinal);

    public SortedDictionary<string, SimulatedFile> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>Gets the names that a power failure can't take away.</summary>
    public IEnumerable<string> DurableNames => _durable.Keys;

    /// <summary>Gets or sets the name of a file that can't be deleted.</summary>
    public string? Undeletable { get; set; }

    /// <summary>Gets the files that the member is able to delete.</summary>
    public IEnumerable<KeyValuePair<string, SimulatedFile>> Deletable => Files.Where(file => file.Key != Undeletable);

    public long Bytes => Files.Values.Sum(file => (long)file.Length);

    public long DeletableBytes => Deletable.Sum(file => (long)file.Value.Length);

    public IReadOnlyList<(string Name, long Bytes)> List() => [.. Files.Select(f => (f.Key, (long)f.Value.Length))];

    public SimulatedFile Find(string name) => Files.GetValueOrDefault(name) ?? throw new FileNotFoundException(name);

    public void FlushNames() => _durable = new(Files, StringComparer.Ordinal);

    /// <summary>Returns the number of garbled blocks.</summary>
    public int LosePower(SplitMix random)
    {
        foreach (var name in Files.Keys.Union(_durable.Keys).ToList())
        {
            var file = (random.Below(2) == 0 ? Files : _durable).GetValueOrDefault(name);
            Files.Remove(name);
            if (file is not null)
            {
                Files[name] = file;
            }
        }

        FlushNames();
        return Files.Values.Sum(file => file.LosePower(random));
    }
}
