using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Api;

/// <summary>
/// A logger that writes each kind of message at most every 30 seconds, because refused clients retry without a pause.
/// It counts every message about a lack of resources, for the metrics and for <c>paxosctl doctor</c>.
/// </summary>
internal sealed class RefusalLog : ILogger
{
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly LogThrottle _throttle;
    private readonly Lock _gate = new();
    private readonly Tally[] _tallies = new Tally[Enum.GetValues<RefusalCause>().Length];

    public RefusalLog(ILogger<RefusalLog> logger, TimeProvider time, IMeterFactory? meters = null)
    {
        _logger = logger;
        _time = time;
        _throttle = new LogThrottle(time);
        meters
            ?.CreateApiMeter()
            .CreateObservableCounter(
                "paxosstore_refusals_total",
                () => Enum.GetValues<RefusalCause>().Select(Measure),
                description: "Requests and connections that were refused or ended for lack of a resource, by cause."
            );
    }

    /// <summary>Returns the causes whose last refusal was within <see cref="Refusals.ReportedFor"/>.</summary>
    public List<Refusals> GetRecent()
    {
        lock (_gate)
        {
            return
            [
                .. from cause in Enum.GetValues<RefusalCause>()
                where IsRecent(_tallies[(int)cause])
                select new Refusals(cause, _tallies[(int)cause].InEpisode),
            ];
        }
    }

    /// <summary>Counts a refusal for which an API logs a message of its own.</summary>
    public void Count(RefusalCause cause)
    {
        lock (_gate)
        {
            ref var tally = ref _tallies[(int)cause];
            tally = new Tally(tally.Total + 1, IsRecent(tally) ? tally.InEpisode + 1 : 1, _time.GetTimestamp());
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => _logger.BeginScope(state);

    /// <summary>A refusal counts at every log level.</summary>
    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (FindCause(eventId) is { } cause)
        {
            Count(cause);
        }

        if (_throttle.ShouldLog(eventId.ToString()))
        {
            _logger.Log(logLevel, eventId, state, exception, formatter);
        }
    }

    private static RefusalCause? FindCause(EventId message) =>
        message.Name switch
        {
            nameof(Api.Log.RequestRefusedForMemory) => RefusalCause.Memory,
            nameof(Api.Log.ConnectionClosedForMemory) => RefusalCause.Memory,
            nameof(Api.Log.ConnectionEvicted) => RefusalCause.Connections,
            nameof(Api.Log.ConnectionLimitReached) => RefusalCause.Connections,
            nameof(Api.Log.TableFull) => RefusalCause.Capacity,
            nameof(Api.Log.StoreFull) => RefusalCause.Space,
            nameof(Api.Log.ReplyNotRead) => RefusalCause.Stalled,
            nameof(Api.Log.HandshakeStalled) => RefusalCause.Stalled,
            nameof(Api.Log.ValueFreed) => RefusalCause.Stalled,
            _ => null,
        };

    private Measurement<long> Measure(RefusalCause cause) =>
        new(_tallies[(int)cause].Total, KeyValuePair.Create("cause", (object?)cause.ToString().ToLowerInvariant()));

    private bool IsRecent(Tally tally) => tally.Total > 0 && _time.GetElapsedTime(tally.LastAt) < Refusals.ReportedFor;

    private readonly record struct Tally(long Total, long InEpisode, long LastAt);
}
