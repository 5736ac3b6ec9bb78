using System.Diagnostics;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Damages the bytes of plaintext links, as a faulty network card does. Greetings and snapshots are rare, so it aims at
/// the first few. Of the other chunks, it damages one in each interval.
/// </summary>
/// <param name="interval">The time between two damaged chunks of ordinary traffic.</param>
/// <param name="counts">Gets the damaged chunks, by what they held.</param>
/// <param name="seed">Selects the bytes.</param>
internal sealed class LinkDamage(TimeSpan interval, FaultCounts counts, int seed)
{
    public const string Greetings = "greetings damaged";
    public const string Snapshots = "snapshots damaged";
    public const string Messages = "messages damaged";

    private const int FrameHeaderBytes = 12;

    private const int MaxGreetingChunks = 12;
    private const int MaxSnapshotChunks = 2;

    private readonly Random _random = new(seed);
    private long _damagedAt = Stopwatch.GetTimestamp();
    private int _greetings;
    private int _snapshots;

    /// <summary>Gets or sets whether only greetings and snapshots are still damaged.</summary>
    public bool SparesMessages { get; set; }

    /// <summary>Returns whether the first chunk of a connection begins an exchange of greetings.</summary>
    public static bool IsGreeting(byte[] first) => first.AsSpan().StartsWith("PaxosPeer/1G"u8);

    /// <summary>Damages a chunk in place, if it is its turn.</summary>
    public void Apply(byte[] chunk, bool isGreeting)
    {
        lock (_random)
        {
            if (isGreeting)
            {
                // A damaged greeting gets no answer, so every third chunk passes.
                if (++_greetings <= MaxGreetingChunks && _greetings % 3 != 2)
                {
                    Damage(chunk, Greetings);
                }
            }
            else if (_snapshots < MaxSnapshotChunks && FindSnapshotPiece(chunk) is { } start)
            {
                _snapshots++;
                Damage(chunk.AsSpan(start), Snapshots);
            }
            else if (!SparesMessages && Stopwatch.GetElapsedTime(_damagedAt) >= interval)
            {
                // Most chunks begin with a frame, so this often hits a length.
                _damagedAt = Stopwatch.GetTimestamp();
                var length = _random.Next(4) == 0 ? Math.Min(FrameHeaderBytes, chunk.Length) : chunk.Length;
                Damage(chunk.AsSpan(0, length), Messages);
            }
        }
    }

    /// <summary>Finds a peer message whose cluster and sender, two 64-bit fields, precede the field 31.</summary>
    private static int? FindSnapshotPiece(byte[] chunk)
    {
        for (var at = 0; at + 20 < chunk.Length; at++)
        {
            if ((chunk[at], chunk[at + 9], chunk[at + 18], chunk[at + 19]) == (0x09, 0x11, 0xFA, 0x01))
            {
                return at + 20;
            }
        }

        return null;
    }

    /// <summary>Swaps two words, which TCP's checksum misses, or else flips a bit.</summary>
    private void Damage(Span<byte> bytes, string what)
    {
        var at = _random.Next(bytes.Length);
        if (_random.Next(2) == 0 && bytes[at..] is [var a, var b, var c, var d, ..] && (a, b) != (c, d))
        {
            ((byte[])[c, d, a, b]).CopyTo(bytes[at..]);
        }
        else
        {
            bytes[at] ^= (byte)(1 << _random.Next(8));
        }

        counts.Add(what, 1);
    }
}
