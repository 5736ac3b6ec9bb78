using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Values;

namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>
/// Stores the large values of a peer's snapshot, which follow its content, and gives each its location.
/// </summary>
/// <param name="files">The value files.</param>
/// <param name="appender">Takes the values.</param>
/// <param name="values">The detached values of the content.</param>
internal sealed class IncomingValues(ValueFiles files, ValueAppender appender, IReadOnlyCollection<LargeValue> values)
{
    private readonly IEnumerator<LargeValue> _values = values.GetEnumerator();
    private byte[] _buffer = [];
    private int _filled;
    private int _next;

    /// <summary>Whether every value has arrived.</summary>
    public bool IsComplete => _next == values.Count;

    /// <summary>Takes the next bytes.</summary>
    /// <exception cref="FormatException">They differ from what the content says.</exception>
    /// <exception cref="IOException">The disk is full, or has failed.</exception>
    public void Add(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var value =
                _filled > 0 || _values.MoveNext()
                    ? _values.Current
                    : throw new FormatException("bytes follow the last value");
            var taken = Math.Min(bytes.Length, value.Length - _filled);
            _buffer = _buffer.Length >= value.Length ? _buffer : new byte[value.Length];
            bytes[..taken].CopyTo(_buffer.AsSpan(_filled));
            bytes = bytes[taken..];
            _filled += taken;
            if (_filled == value.Length)
            {
                Store(value);
            }
        }
    }

    private void Store(LargeValue value)
    {
        var stored = appender.Add(_buffer.AsSpan(0, value.Length));
        if (stored.Hash != value.Hash)
        {
            throw new FormatException($"value {_next} fails its checksum");
        }

        value.MoveTo(files, stored.Location);
        _filled = 0;
        _next++;
    }
}
