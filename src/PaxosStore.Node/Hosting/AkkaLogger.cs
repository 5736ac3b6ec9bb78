using Akka.Actor;
using Akka.Dispatch;
using Akka.Event;
using Microsoft.Extensions.Logging;
using PaxosStore.Node.Network.Transport;
using AkkaLevel = Akka.Event.LogLevel;
using LogLevel = Microsoft.Extensions.Logging.LogLevel;

namespace PaxosStore.Node.Hosting;

/// <summary>Forwards Akka's log events to the member's <see cref="ILogger"/>.</summary>
internal sealed partial class AkkaLogger : ReceiveActor, IRequiresMessageQueue<ILoggerMessageQueueSemantics>
{
    public AkkaLogger()
    {
        var settings = Context.System.Settings;
        var logger = settings.Setup.Get<MemberSetup>().Value.Log;
        Receive<InitializeLogger>(_ => Sender.Tell(new LoggerInitialized()));
        Receive<LogEvent>(entry =>
        {
            var level = GetLevel(entry);
            if (logger.IsEnabled(level) && settings.LogFilter.ShouldTryKeepMessage(entry, out _))
            {
                Write(logger, level, entry.Cause, entry.Message, entry.LogSource);
            }
        });
    }

    private static LogLevel GetLevel(LogEvent entry) =>
        entry.LogLevel() switch
        {
            AkkaLevel.DebugLevel => LogLevel.Debug,
            AkkaLevel.InfoLevel => LogLevel.Information,
            AkkaLevel.WarningLevel => LogLevel.Warning,
            _ => LogLevel.Error,
        };

    [LoggerMessage(EventId = 120, Message = "Akka: {Text} source={Source}")]
    private static partial void Write(ILogger logger, LogLevel level, Exception? cause, object text, string source);
}
