using Akka.Actor;
using Akka.Event;
using Akka.Remote;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Logs one line when the connection to a peer opens, ends or fails to open. Akka.Remote reports every lost connection
/// as an error with a stack trace, and some failed attempts too; <see cref="Hide"/> keeps those reports out of the log.
/// </summary>
internal sealed class PeerLinkLog : ReceiveActor
{
    private const string Lost = "Disassociated";
    private readonly HashSet<Address> _connected = [];

    /// <param name="log">The member's log.</param>
    /// <param name="logThrottle">Limits the reports of failed attempts.</param>
    public PeerLinkLog(ILogger log, LogThrottle logThrottle)
    {
        // This member sends only on outbound connections, so inbound ones do not show that a peer is reachable.
        Receive<AssociatedEvent>(
            e => !e.IsInbound && _connected.Add(e.RemoteAddress),
            e => log.PeerConnected(At(e.RemoteAddress))
        );
        Receive<DisassociatedEvent>(
            e => !e.IsInbound && _connected.Remove(e.RemoteAddress),
            e => log.PeerLost(At(e.RemoteAddress))
        );
        Receive<AssociationErrorEvent>(e =>
        {
            var address = At(e.RemoteAddress);
            var reason = e.Cause.GetBaseException().Message;
            if (!e.IsInbound && logThrottle.ShouldLog($"{address} {reason}"))
            {
                log.PeerUnreachable(address, reason);
            }
        });
    }

    /// <summary>
    /// Filters out Akka.Remote's own connection errors, including those caused by invalid inbound data.
    /// </summary>
    public static LogFilterBuilder Hide(LogFilterBuilder filters) =>
        filters
            .ExcludeMessageContaining("No response from remote")
            .ExcludeMessageContaining("Error while decoding incoming Akka PDU")
            .Add(new LostConnectionFilter());

    protected override void PreStart() => Context.System.EventStream.Subscribe(Self, typeof(AssociationEvent));

    protected override void PostStop() => Context.System.EventStream.Unsubscribe(Self);

    private static string At(Address address) => $"{address.Host}:{address.Port}";

    private sealed class LostConnectionFilter : LogFilterBase
    {
        public override LogFilterType FilterType => LogFilterType.Content;

        public override LogFilterDecision ShouldKeepMessage(LogEvent content, string? expandedMessage = null) =>
            content.Message?.ToString() == Lost
            && content.LogSource.Contains("endpointManager", StringComparison.Ordinal)
                ? LogFilterDecision.Drop
                : LogFilterDecision.NoDecision;
    }
}
