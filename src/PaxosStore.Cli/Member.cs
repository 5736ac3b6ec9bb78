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
                HttpHandler = Handler(url, session),
                DisposeHttpClient = true,
            }
        );
        Kv = new KV.KVClient(_channel);
        Cluster = new Cluster.ClusterClient(_channel);
        Maintenance = new Maintenance.MaintenanceClient(_channel);
    }

    internal Uri Url { get; }

    private static SocketsHttpHandler Handler(Uri url, Session session)
    {
        var handler = new SocketsHttpHandler { ConnectTimeout = ConnectTimeout, UseProxy = false };
        if (url.Scheme == Uri.UriSchemeHttps)
        {
            handler.SslOptions = session.Tls;
        }

        return handler;
    }

    /// <summary>The address as operators type it.</summary>
    internal string Name => Url.Authority;

    internal KV.KVClient Kv { get; }

    internal Cluster.ClusterClient Cluster { get; }

    internal Maintenance.MaintenanceClient Maintenance { get; }

    /// <summary>Options of a call with the time-out of <c>--timeout</c>.</summary>
    internal CallOptions InTime =>
        new(Headers, TimeProvider.System.GetUtcNow().UtcDateTime + _session.Timeout, _session.Cancellation);

    /// <summary>Options of a call without a time-out.</summary>
    internal CallOptions Patient => new(Headers, cancellationToken: _session.Cancellation);

    private Metadata? Headers => _session.Token is { } token ? new Metadata { { "token", token } } : null;

    /// <summary>
    /// Connects to the first member that answers, has a vote and knows a leader, or else to the first that answers. The
    /// search only requests statuses, so the actual request goes to one member once.
    /// </summary>
    /// <exception cref="CtlException">No member answers.</exception>
    internal static async Task<Member> AnyAsync(Session session)
    {
        var failures = new List<string>();
        Member? second = null;
        foreach (var url in session.Endpoints)
        {
            var member = new Member(url, session);
            try
            {
                var status = await member.Maintenance.StatusAsync(new StatusRequest(), member.InTime);
                if (status is { Leader: not 0, IsLearner: false })
                {
                    second?.Dispose();
                    return member;
                }

                if (second is null)
                {
                    second = member;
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

                failures.Add($"{member.Name}: {Hints.Unreachable(e)}");
            }
        }

        return second ?? throw Nobody(failures);
    }

    /// <summary>The error when no member answers.</summary>
    internal static CtlException Nobody(IEnumerable<string> failures) =>
        new(
            $"no member answers ({string.Join("; ", failures)}): are they running? Name others with "
                + "--endpoints or PAXOSCTL_ENDPOINTS"
        );

    /// <summary>
    /// Gets a token for the user's password from the first member that answers. The token is valid on every member. A
    /// cluster that does not check users needs none.
    /// </summary>
    /// <exception cref="CtlException">No member answers.</exception>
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
                    await new Auth.AuthClient(member._channel).AuthenticateAsync(request, member.InTime)
                ).Token;
                return;
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.FailedPrecondition)
            {
                await session.WarnAsync("this cluster does not check users: --user has no effect");
                return;
            }
            catch (RpcException e) when (!session.Cancellation.IsCancellationRequested && Hints.IsUnreachable(e))
            {
                failures.Add($"{member.Name}: {Hints.Unreachable(e)}");
            }
        }

        throw Nobody(failures);
    }

    public void Dispose() => _channel.Dispose();
}
