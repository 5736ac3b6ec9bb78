using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>The locations of the large values of one <see cref="KeyRun"/>, and of the parts that it is cut into.</summary>
/// <remarks>
/// A location is the only part of a published state that changes: the garbage collection of the value files moves a
/// value on its own thread, and then deletes the old file. A reader or a cut only refers to a location here, so it
/// follows each move. Packing copies the location, and would lose the value like this:
/// <list type="number">
/// <item>A collection pins the state, and finds the value through that view.</item>
/// <item>The key is packed. The state now has a new copy of the old location, which the view does not reach.</item>
/// <item>The collection moves the value in its view, finds the old file unused, and deletes it.</item>
/// </list>
/// <b>Invariant: no key is packed from the pin of a collection until its last move.</b> So the pinned view reaches
/// every location of the state that refers to a closed file. An older copy, as in a cached result or a backup's view,
/// is a value of its own for the collection, which moves it too or spares its file.
/// </remarks>
internal sealed class PackedLocations
{
    private readonly long[] _locations;
    private IValueSource? _source;

    // The sources that differ from the first one, as after a rescue; or null.
    private IValueSource?[]? _otherSources;

    /// <summary>Copies the locations of some values. Those of a snapshot that is being loaded have none yet.</summary>
    public PackedLocations(List<(IValueSource? Source, long Location)> values)
    {
        _locations = new long[values.Count];
        for (var i = 0; i < values.Count; i++)
        {
            if (values[i] is ({ } source, var location))
            {
                Move(i, source, location);
            }
        }
    }

    public (IValueSource? Source, long Location) this[int index] =>
        (_otherSources?[index] ?? _source, Volatile.Read(ref _locations[index]));

    /// <summary>Returns a reference that shares a location with all others of the same index.</summary>
    public LargeValue Refer(int index, int length, ulong hash) => new Reference(this, index, length, hash);

    private void Move(int index, IValueSource source, long location)
    {
        _source ??= source;
        if (source != _source || _otherSources is not null)
        {
            (_otherSources ??= new IValueSource?[_locations.Length])[index] = source;
        }

        Volatile.Write(ref _locations[index], location);
    }

    private sealed class Reference(PackedLocations owner, int index, int length, ulong hash) : LargeValue(length, hash)
    {
        public override long Location => owner[index].Location;

        internal override IValueSource? Source => owner[index].Source;

        private (PackedLocations, int) Identity => (owner, index);

        public override void MoveTo(IValueSource source, long location) => owner.Move(index, source, location);

        public override bool Equals(object? obj) => obj is Reference other && Identity == other.Identity;

        public override int GetHashCode() => Identity.GetHashCode();
    }
}
