using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;
using PaxosStore.Server.Logging;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Reports the state of the process to systemd, for units of <c>Type=notify</c>. The library's own lifetime would
/// report "ready" as soon as the ports are open.
/// </summary>
internal sealed class ServiceManager : IDisposable
{
    private readonly SystemdNotifier _systemd = new();
    private readonly ILogger _logger;
    private readonly Timer? _watchdog;
    private bool _ready;
    private int _failures;

    internal ServiceManager(ILogger logger)
    {
        _logger = logger;

        // A unit with WatchdogSec= expects a sign of life within that time. Half of it leaves room for a busy machine.
        if (
            !long.TryParse(
                Environment.GetEnvironmentVariable("WATCHDOG_USEC"),
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var microseconds
            )
        )
        {
            return;
        }

        var period = TimeSpan.FromMicroseconds(microseconds / 2.0);
        _watchdog = new Timer(_ => Notify("WATCHDOG=1"), null, period, period);
    }

    /// <summary>Asks for more time to start, and gives the reason.</summary>
    internal void Starting(string status, TimeSpan time) =>
        Notify(
            string.Create(
                CultureInfo.InvariantCulture,
                $"EXTEND_TIMEOUT_USEC={(long)time.TotalMicroseconds}\nSTATUS={status}"
            )
        );

    /// <summary>
    /// Sets the text of <c>systemctl status</c> and reports the start as complete, so that later units can start.
    /// </summary>
    internal void Ready(string status)
    {
        Notify(_ready ? $"STATUS={status}" : $"READY=1\nSTATUS={status}");
        _ready = true;
    }

    /// <summary>Reports that the process is stopping.</summary>
    internal void Stopping() => Notify("STOPPING=1\nSTATUS=stopping");

    /// <inheritdoc/>
    public void Dispose() => _watchdog?.Dispose();

    private void Notify(string state)
    {
        try
        {
            _systemd.Notify(new ServiceState(state));
        }
        catch (SocketException e)
        {
            if (Interlocked.Increment(ref _failures) == 1)
            {
                _logger.ServiceManagerDeaf(e.Message);
            }
        }
    }
}
