namespace PaxosStore.Kv.History;

/// <summary>Finds the revision that the store had at a time, from the times of its revisions, oldest first.</summary>
/// <param name="unixMs">The time.</param>
/// <param name="nowUnixMs">The present. A revision from the future had a wrong clock, and decides nothing.</param>
internal sealed class TimeSearch(long unixMs, long nowUnixMs)
{
    private bool _hasPassed;

    /// <summary>Gets the last revision up to the time, or null if there is none or its time is unknown.</summary>
    public long? Revision { get; private set; }

    /// <summary>Gets whether a revision has no time, like those that came from an etcd.</summary>
    public bool HasUnknownTime { get; private set; }

    /// <summary>Gets whether a revision after the time comes before one up to it.</summary>
    public bool IsAmbiguous { get; private set; }

    public void Add(long revision, long atUnixMs)
    {
        if (atUnixMs > unixMs)
        {
            _hasPassed |= atUnixMs <= nowUnixMs;
            return;
        }

        IsAmbiguous |= _hasPassed;
        HasUnknownTime |= atUnixMs <= 0;
        Revision = atUnixMs > 0 ? revision : null;
    }
}
