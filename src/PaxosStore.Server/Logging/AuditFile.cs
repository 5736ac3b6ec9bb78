using System.Text;
using PaxosStore.Api;
using Serilog;
using Serilog.Core;
using Serilog.Debugging;
using Serilog.Events;
using Serilog.Formatting;
using Serilog.Parsing;
using Serilog.Sinks.File;
using ILogger = Microsoft.Extensions.Logging.ILogger;

namespace PaxosStore.Server.Logging;

/// <summary>Appends the audit log to a file that Serilog rotates. One thread at a time may write.</summary>
internal sealed class AuditFile : IAuditSink, ILoggingFailureListener, ITextFormatter, IDisposable
{
    internal const long DefaultFileBytes = 100 << 20;
    internal const int KeptFiles = 10;

    private readonly Logger _file;
    private readonly ILogger _logger;
    private readonly LogThrottle _throttle;
    private bool _hasFailed;

    /// <exception cref="MemberStartupException">The file cannot be opened.</exception>
    internal AuditFile(string path, ILogger logger, TimeProvider time, long fileBytes = DefaultFileBytes)
    {
        RequireWritable(path);
        _logger = logger;
        _throttle = new LogThrottle(time);
        _file = new LoggerConfiguration()
            .WriteTo.Fallible(
                sinks =>
                    sinks.File(
                        this,
                        path,
                        fileSizeLimitBytes: fileBytes,
                        rollOnFileSizeLimit: true,
                        retainedFileCountLimit: KeptFiles,
                        hooks: new PrivateFiles()
                    ),
                this
            )
            .CreateLogger();
    }

    /// <inheritdoc/>
    public bool TryWrite(string line)
    {
        // A failed write may have left a part of its line, which must not spoil the next one.
        var text = new MessageTemplate(_hasFailed ? "\n" + line : line, Array.Empty<MessageTemplateToken>());
        _hasFailed = false;
        _file.Write(new LogEvent(DateTimeOffset.Now, LogEventLevel.Information, exception: null, text, []));
        return !_hasFailed;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        try
        {
            _file.Dispose();
        }
        catch (IOException e)
        {
            // Closing writes the rest of a failed line again, which has been counted already.
            _logger.AuditLineLost(e.Message);
        }
    }

    void ITextFormatter.Format(LogEvent logEvent, TextWriter output) =>
        output.Write(logEvent.MessageTemplate.Text + "\n");

    void ILoggingFailureListener.OnLoggingFailed(
        object sender,
        LoggingFailureKind kind,
        string message,
        IReadOnlyCollection<LogEvent>? events,
        Exception? exception
    )
    {
        _hasFailed |= events is { Count: > 0 };
        if (_throttle.ShouldLog(""))
        {
            _logger.AuditLineLost(exception?.Message ?? message);
        }
    }

    /// <summary>Serilog opens the file at the first line, which is too late to report a wrong path.</summary>
    private static void RequireWritable(string path)
    {
        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
            File.Open(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite).Dispose();
            HideFromOthers(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new MemberStartupException(
                $"--audit-log: {path} can't be written ({e.Message}); specify a file that this user may write"
            );
        }
    }

    /// <summary>
    /// The log names users and keys. The file's group keeps its rights, so that a collector can read it. A device, or
    /// the target of a link, is not the member's to change.
    /// </summary>
    private static void HideFromOthers(string path)
    {
        const UnixFileMode Others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite;
        var file = new FileInfo(path);
        var isOwn = file.LinkTarget is null && !file.FullName.StartsWith("/dev/", StringComparison.Ordinal);
        if (!OperatingSystem.IsWindows() && isOwn && (file.UnixFileMode & Others) != 0)
        {
            file.UnixFileMode &= ~Others;
        }
    }

    private sealed class PrivateFiles : FileLifecycleHooks
    {
        public override Stream OnFileOpened(string path, Stream underlyingStream, Encoding encoding)
        {
            HideFromOthers(path);
            return underlyingStream;
        }
    }
}
