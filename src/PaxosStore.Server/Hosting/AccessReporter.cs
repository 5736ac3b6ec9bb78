using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Api;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Server.Logging;

namespace PaxosStore.Server.Hosting;

/// <summary>Logs which of this member's APIs serve callers without credentials, whenever that changes.</summary>
internal sealed class AccessReporter(
    IKvStore store,
    IOptions<CommonOptions> options,
    TimeProvider time,
    ILoggerFactory loggers
) : BackgroundService
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Period, time);
        using var stop = stoppingToken.Register(timer.Dispose);
        var reported = AuthState.Initial;
        while (await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            var auth = store.HasState ? store.View.Auth : reported;
            if (auth.Enabled != reported.Enabled || auth.Apis != reported.Apis)
            {
                Report(auth);
                reported = auth;
            }
        }
    }

    private void Report(AuthState auth)
    {
        var apis = options.Value.ServedApis.ToLookup(auth.IsOpen, api => api.ToString().ToLowerInvariant());
        var logger = loggers.CreateLogger("PaxosStore.Server");
        var root = LineFormatter.Quote(auth.Apis.ConsulRoot);
        logger.Access(closed: Join(apis[false]), open: Join(apis[true]), root);

        static string Join(IEnumerable<string> names) => string.Join(',', names.DefaultIfEmpty("none"));
    }
}
