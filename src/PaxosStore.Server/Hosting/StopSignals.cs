using System.Runtime.InteropServices;
using Microsoft.Extensions.Hosting;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Turns the stop signals into a request to stop the application. The host does so only once it has started, but the
/// member opens its storage before that.
/// </summary>
internal sealed class StopSignals : IDisposable
{
    private static readonly PosixSignal[] Signals = [PosixSignal.SIGTERM, PosixSignal.SIGINT, PosixSignal.SIGQUIT];

    private readonly IHostApplicationLifetime _lifetime;
    private readonly PosixSignalRegistration[] _registrations;
    private volatile bool _hasArrived;

    /// <summary>Handles the signals until this instance is disposed.</summary>
    internal StopSignals(IHostApplicationLifetime lifetime)
    {
        _lifetime = lifetime;
        _registrations = [.. Signals.Select(signal => PosixSignalRegistration.Create(signal, Stop))];
    }

    /// <summary>Gets whether a signal has arrived.</summary>
    internal bool HasArrived => _hasArrived;

    public void Dispose() => Array.ForEach(_registrations, registration => registration.Dispose());

    private void Stop(PosixSignalContext context)
    {
        // A second signal ends a process that hangs before the host has started.
        context.Cancel |= !_lifetime.ApplicationStopping.IsCancellationRequested;
        _hasArrived = true;
        _lifetime.StopApplication();
    }
}
