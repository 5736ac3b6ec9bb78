namespace PaxosStore.Platform;

/// <summary>Suppresses repeated log messages, such as those caused by a rejected client that keeps retrying.</summary>
public sealed class LogThrottle(TimeProvider time)
{
    private const int MaxEntries = 200;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _lastLogged = new(StringComparer.Ordinal);

    /// <summary>Returns true at most once every 30 seconds for each text.</summary>
    public bool ShouldLog(string text)
    {
        lock (_gate)
        {
            if (_lastLogged.TryGetValue(text, out var at) && time.GetElapsedTime(at) < Interval)
            {
                return false;
            }

            // Untrusted clients influence these texts. Clearing bounds the memory without suppressing new messages.
            if (_lastLogged.Count >= MaxEntries)
            {
                _lastLogged.Clear();
            }

            _lastLogged[text] = time.GetTimestamp();
            return true;
        }
    }
}
