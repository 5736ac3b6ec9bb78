namespace PaxosStore.Node.Tls;

/// <summary>Suppresses repeated log messages: a refused client or peer comes back at once.</summary>
public sealed class LogThrottle(TimeProvider time)
{
    private const int MaxRemembered = 200;
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(30);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _told = new(StringComparer.Ordinal);

    /// <summary>Whether the text is worth logging: true once, then false for half a minute.</summary>
    public bool ShouldLog(string text)
    {
        lock (_gate)
        {
            if (_told.TryGetValue(text, out var at) && time.GetElapsedTime(at) < Quiet)
            {
                return false;
            }

            // Strangers choose these texts. They must neither fill the memory nor silence others for long.
            if (_told.Count >= MaxRemembered)
            {
                _told.Clear();
            }

            _told[text] = time.GetTimestamp();
            return true;
        }
    }
}
