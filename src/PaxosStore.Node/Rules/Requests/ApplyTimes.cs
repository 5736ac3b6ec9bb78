using PaxosStore.Kv;

namespace PaxosStore.Node.Rules.Requests;

/// <summary>
/// Limits each caller's writes on their way through the log by the time that such writes took to apply. Every member
/// applies the log on one thread, and can't interrupt or skip a command. Without the limit:
/// <list type="number">
/// <item>A caller sends 1,000 small commands that take 20 ms each, and all fit into one message.</item>
/// <item>Another caller's renewal follows them in the log, and waits for 20 seconds. Its lease has ended then.</item>
/// </list>
/// With it, two such commands are on their way at a time, and the renewal passes the other 998. The times decide only
/// when a write is proposed, so they need not be equal on all members.
/// </summary>
internal sealed class ApplyTimes
{
    private const int MinEntriesBeforeSweep = 1_024;

    private readonly Dictionary<(string Caller, Type Kind), ApplyWindow> _windows = [];
    private int _sweepAt = MinEntriesBeforeSweep;

    /// <summary>Returns the window of a caller's commands of one class.</summary>
    public ApplyWindow Find(string caller, Type kind)
    {
        if (_windows.TryGetValue((caller, kind), out var window))
        {
            return window;
        }

        // Remove the idle windows, so that the table does not grow with every caller ever seen. A caller that returns
        // only starts from FirstGuess again.
        if (_windows.Count >= _sweepAt)
        {
            foreach (var (key, _) in _windows.Where(entry => entry.Value.InFlight == TimeSpan.Zero))
            {
                _windows.Remove(key);
            }

            _sweepAt = Math.Max(MinEntriesBeforeSweep, 2 * _windows.Count);
        }

        return _windows[(caller, kind)] = new ApplyWindow();
    }

    /// <summary>Learns from a command that has run in a slot.</summary>
    public void Record(CommandTime measured, long slot) =>
        Find(measured.Caller, measured.Kind).Record(measured.Time, slot);
}

/// <summary>The measured time of one caller's commands of one class, and how much of it is on its way.</summary>
internal sealed class ApplyWindow
{
    /// <summary>The apply time that may be on its way. It holds thousands of ordinary puts.</summary>
    public static readonly TimeSpan Size = TimeSpan.FromMilliseconds(40);

    // The assumed time of a command until one has been measured. It lets a new caller have eight in flight.
    private static readonly TimeSpan FirstGuess = Size / 8;

    // The limit for one measurement. A longer time more likely shows a stalled host than a slow command. Abandon would
    // double such a time, and block the caller's next lease renewals for that long.
    private static readonly TimeSpan MaxSample = TimeSpan.FromSeconds(1);

    private double _commands;
    private TimeSpan _time;
    private long _slot;
    private TimeSpan _abandonedUntil;

    /// <summary>Gets the expected time of the next command.</summary>
    public TimeSpan Expected => _commands == 0 ? FirstGuess : _time / _commands;

    /// <summary>Gets or sets the expected time of the commands that were sent, but not applied yet.</summary>
    public TimeSpan InFlight { get; set; }

    /// <summary>Returns whether another command may leave. An empty window takes one, however slow it is.</summary>
    public bool IsOpen(TimeSpan now) => InFlight + GetAbandoned(now) < Size;

    /// <summary>
    /// Keeps counting a sent command whose client has left, for twice its time. The command still runs, so a caller
    /// could otherwise cancel each write to open the window for the next.
    /// </summary>
    public void Abandon(TimeSpan expected, TimeSpan now) => _abandonedUntil = now + GetAbandoned(now) + (2 * expected);

    /// <summary>Each slot halves the weight of earlier ones, so a pause of the process is soon forgotten.</summary>
    public void Record(TimeSpan time, long slot)
    {
        if (slot != _slot)
        {
            _slot = slot;
            _commands /= 2;
            _time /= 2;
        }

        _commands++;
        _time += time < MaxSample ? time : MaxSample;
    }

    private TimeSpan GetAbandoned(TimeSpan now) => _abandonedUntil > now ? _abandonedUntil - now : TimeSpan.Zero;
}
