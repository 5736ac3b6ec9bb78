using System.Globalization;
using Microsoft.Extensions.Logging;

namespace PaxosStore.TestKit;

/// <summary>Keeps the last log messages of a node, for the report of a failure.</summary>
internal sealed class NodeLog : ILoggerProvider, ILogger
{
    private const int MaxLines = 40;

    private readonly Queue<string> _lines = new();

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
        var time = DateTime.UtcNow.ToString("HH:mm:ss.f", CultureInfo.InvariantCulture);
        var line = $"{time} {logLevel}: {formatter(state, exception)} {exception?.GetBaseException().Message}";
        lock (_lines)
        {
            _lines.Enqueue(line.TrimEnd());
            if (_lines.Count > MaxLines)
            {
                _lines.Dequeue();
            }
        }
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
}
