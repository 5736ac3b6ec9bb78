using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Logging;

namespace PaxosStore.TestKit;

/// <summary>Keeps the last log messages and exceptions of a node, for the report of a failure.</summary>
internal sealed class NodeLog : ILoggerProvider, ILogger
{
    private const int MaxLines = 40;

    // Akka logs this when an exception has escalated through all supervisors, and then ends the ActorSystem.
    private const string GuardianFailed = "Guardian failed";

    // An application that catches an exception, logs it and ends its host does all that within this time.
    private static readonly TimeSpan MaxCauseAge = TimeSpan.FromSeconds(5);

    private readonly Queue<string> _lines = new();
    private volatile LoggedError? _error;
    private volatile LoggedError? _criticalError;
    private volatile Exception? _escalatedError;

    /// <summary>The last exception that was logged as an error just now, except those of lost connections.</summary>
    public Exception? RecentError => _error?.IfRecent();

    /// <summary>The exception that has ended the ActorSystem, or one that was logged as critical just now.</summary>
    public Exception? FatalError => _escalatedError ?? _criticalError?.IfRecent();

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var message = formatter(state, exception);
        Add($"{logLevel}: {message} {exception?.GetBaseException().Message}");
        if (logLevel < LogLevel.Error || exception is null || IsOfRemoting(exception))
        {
            return;
        }

        _error = new LoggedError(exception, Stopwatch.GetTimestamp());
        if (logLevel == LogLevel.Critical)
        {
            _criticalError = _error;
        }

        if (message.Contains(GuardianFailed, StringComparison.Ordinal))
        {
            _escalatedError = exception;
        }
    }

    public void Add(string text)
    {
        var time = DateTime.UtcNow.ToString("HH:mm:ss.f", CultureInfo.InvariantCulture);
        lock (_lines)
        {
            _lines.Enqueue($"{time} {text}".TrimEnd());
            if (_lines.Count > MaxLines)
            {
                _lines.Dequeue();
            }
        }
    }

    /// <summary>Marks a start of the node. The errors of its previous life are no cause of its next stop.</summary>
    public void BeginLife()
    {
        _error = null;
        _criticalError = null;
        _escalatedError = null;
        Add("The node starts.");
    }

    // The log outlives each host of its node.
    public void Dispose() { }

    public override string ToString()
    {
        lock (_lines)
        {
            return string.Join('\n', _lines);
        }
    }

    private static bool IsOfRemoting(Exception exception) =>
        exception.GetType().Assembly == typeof(Akka.Remote.RemoteSettings).Assembly;

    private sealed record LoggedError(Exception Exception, long Timestamp)
    {
        public Exception? IfRecent() => Stopwatch.GetElapsedTime(Timestamp) < MaxCauseAge ? Exception : null;
    }
}
