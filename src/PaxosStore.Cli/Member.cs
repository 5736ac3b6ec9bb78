using Etcdserverpb;
using Grpc.Core;
using Grpc.Net.Client;

namespace PaxosStore.Cli;

/// <summary>A connection to the member at one address.</summary>
internal sealed class Member : IDisposable
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(3);

    private readonly GrpcChannel _channel;
    private readonly Session _session;

    internal Member(Uri url, Session session)
    {
        _session = session;
        Url = url;
        _channel = GrpcChannel.ForAddress(
            url,
            new GrpcChannelOptions
            {
                MaxReceiveMessageSize = null,
                HttpHandler = CreateHandler(url, session),
                DisposeHttpClient = true,
            }
        );
        Kv = new KV.KVClient(_channel);
        Cluster = new Cluster.ClusterClient(_channel);
        Maintenance = new Maintenance.MaintenanceClient(_channel);
    }

    internal Uri Url { get; }

    private static SocketsHttpHandler CreateHandler(Uri url, Session session)
    {
        var handler = new SocketsHttpHandler { ConnectTimeout = ConnectTimeout, UseProxy = false };
        if (url.Scheme == Uri.UriSchemeHttps)
        {
            handler.SslOptions = session.Tls;
        }

        return handler;
    }

    /// <summary>Gets the address as host:port.</summary>
    internal string Name => Url.Authority;

    internal KV.KVClient Kv { get; }

    internal Cluster.ClusterClient Cluster { get; }

    internal Maintenance.MaintenanceClient Maintenance { get; }

    /// <summary>Gets call options with the deadline from <c>--timeout</c>.</summary>
    internal CallOptions OptionsWithDeadline =>
        new(Headers, TimeProvider.System.GetUtcNow().UtcDateTime + _session.Timeout, _session.Cancellation);

    /// <summary>Gets call options without a deadline.</summary>
    internal CallOptions OptionsWithoutDeadline => new(Headers, cancellationToken: _session.Cancellation);

    private Metadata? Headers => _session.Token is { } token ? new Metadata { { "token", token } } : null;

    /// <summary>
    /// Connects to the first reachable voting member that has a leader, or else to the first reachable member. Only
    /// status requests are used for probing, so the actual request is sent once.
    /// </summary>
    /// <exception cref="CtlException">No member is reachable.</exception>
    internal static async Task<Member> ConnectToAnyAsync(Session session)
    {
        var failures = new List<string>();
        Member? fallback = null;
        foreach (var url in session.Endpoints)
        {
            var member = new Member(url, session);
            try
            {
                var status = await member.Maintenance.StatusAsync(new StatusRequest(), member.OptionsWithDeadline);
                if (status is { Leader: not 0, IsLearner: false })
                {
                    fallback?.Dispose();
                    return member;
                }

                if (fallback is null)
                {
                    fallback = member;
                }
                else
                {
                    member.Dispose();
                }
            }
            catch (RpcException e) when (!session.Cancellation.IsCancellationRequested)
            {
                member.Dispose();
                if (!Hints.IsUnreachable(e))
                {
                    throw;
                }

                failures.Add($"{member.Name}: {Hints.ExplainUnreachable(e)}");
            }
        }

        return fallback ?? throw NoneReachable(failures);
    }

    /// <summary>Creates the exception that reports that no member is reachable.</summary>
    internal static CtlException NoneReachable(IEnumerable<string> failures) =>
        new(
            $"no member is reachable ({string.Join("; ", failures)}): check that the members are running. "
                + "Specify other members with --endpoints or PAXOSCTL_ENDPOINTS"
        );

    /// <summary>
    /// Authenticates with the first reachable member and stores the token, which is valid on all members. No token is
    /// needed if authentication is disabled.
    /// </summary>
    /// <exception cref="CtlException">No member is reachable.</exception>
    internal static async Task SignInAsync(Session session)
    {
        if (await session.UserAsync() is not { } user)
        {
            return;
        }

        var request = new AuthenticateRequest { Name = user.Name, Password = user.Password };
        var failures = new List<string>();
        foreach (var url in session.Endpoints)
        {
            using var member = new Member(url, session);
            try
            {
                session.Token = (
                    await new Auth.AuthClient(member._channel).AuthenticateAsync(request, member.OptionsWithDeadline)
                ).Token;
                return;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.FailedPrecondition)
            {
                await session.WarnAsync("authentication is disabled: --user has no effect");
                return;
            }
            catch (RpcException e) when (!session.Cancellation.IsCancellationRequested && Hints.IsUnreachable(e))
            {
                failures.Add($"{member.Name}: {Hints.ExplainUnreachable(e)}");
            }
        }

        throw NoneReachable(failures);
    }

    public void Dispose() => _channel.Dispose();
}
