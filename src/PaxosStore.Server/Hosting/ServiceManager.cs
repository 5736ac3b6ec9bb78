using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;
using PaxosStore.Server.Logging;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Reports the process state to systemd for <c>Type=notify</c> units. The standard <c>SystemdLifetime</c> is unsuitable
/// because it reports readiness as soon as the ports are open.
/// </summary>
internal sealed class ServiceManager : IDisposable
{
    private readonly SystemdNotifier _systemd = new();
    private readonly ILogger _logger;
    private readonly Timer? _watchdog;
    private bool _isReady;
    private int _failures;

    internal ServiceManager(ILogger logger)
    {
        _logger = logger;

        // WatchdogSec= requires a ping within that interval. Ping twice as often to allow for delays.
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

    /// <summary>Extends the startup timeout and sets the status text.</summary>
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
        Notify(_isReady ? $"STATUS={status}" : $"READY=1\nSTATUS={status}");
        _isReady = true;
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
                _logger.SystemdNotifyFailed(e.Message);
            }
        }
    }
}
