using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Common;

/// <summary>
/// A logger that writes each kind of message at most every 30 seconds, because refused clients retry without a pause.
/// </summary>
internal sealed class RefusalLog(ILogger<RefusalLog> logger, TimeProvider time) : ILogger
{
    private readonly LogThrottle _throttle = new(time);

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => logger.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(logLevel);

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (_throttle.ShouldLog(eventId.ToString()))
        {
            logger.Log(logLevel, eventId, state, exception, formatter);
        }
    }
}
