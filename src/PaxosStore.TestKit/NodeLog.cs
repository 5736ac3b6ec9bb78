using System.Diagnostics;
using System.Globalization;
using Akka.Actor;
using Microsoft.Extensions.Logging;

namespace PaxosStore.TestKit;

/// <summary>Keeps the last log messages and exceptions of a node, for the report of a failure.</summary>
internal sealed class NodeLog : ILoggerProvider, ILogger
{
    private const int MaxLines = 40;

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
    }

    /// <summary>Notes the exception that escalates through all supervisors of a system, which then ends.</summary>
    public void WatchGuardian(ActorSystem system) =>
        system.EventStream.Subscribe(new GuardianWatch(this, (ExtendedActorSystem)system), typeof(Akka.Event.Error));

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

    /// <summary>Runs on the logging thread. Akka's logger is an actor, which can stop before it reads.</summary>
    private sealed class GuardianWatch(NodeLog log, ExtendedActorSystem system) : MinimalActorRef
    {
        public override ActorPath Path { get; } = system.Provider.TempPath();

        public override IActorRefProvider Provider => system.Provider;

        protected override void TellInternal(object message, IActorRef sender)
        {
            var error = (Akka.Event.Error)message;
            if ($"{error.Message}".Contains("Guardian failed", StringComparison.Ordinal))
            {
                log._escalatedError = error.Cause;
            }
        }
    }

    private sealed record LoggedError(Exception Exception, long Timestamp)
    {
        public Exception? IfRecent() => Stopwatch.GetElapsedTime(Timestamp) < MaxCauseAge ? Exception : null;
    }
}
