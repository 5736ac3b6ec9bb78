using System.Net;
using System.Net.Sockets;
using System.Text;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Forwards a DNS query to the selected server, and to the others if that one fails or is slow.</summary>
/// <remarks>
/// A silent server may be paused, or may wait for a dead recursor and then answer from the next. No single timeout
/// suits both, so the agent asks the next server soon, and keeps listening to the earlier ones.
/// </remarks>
internal sealed class DnsForwarder(
    AgentOptions options,
    ServerSelector servers,
    DnsRecursors recursors,
    TimeProvider time,
    ILogger<DnsForwarder> logger
) : IDnsResponder
{
    private static readonly TimeSpan HeadStart = TimeSpan.FromSeconds(1);

    // As long as a resolver waits. A server reaches its third recursor after four seconds.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    private readonly EDnsOptionBase[] _options = Describe(options, options.DnsRules);
    private readonly EDnsOptionBase[] _otherOptions = Describe(
        options,
        options.DnsRules with
        {
            Domain = options.OtherDomain,
        }
    );
    private readonly DomainName? _domain = options.DnsRules.Domain is { } domain ? DomainName.Parse(domain) : null;
    private readonly DomainName? _otherDomain = options.OtherDomain is { } other ? DomainName.Parse(other) : null;
    private readonly ConnectionTable _queries = new(ConnectionLimit.MaxAuxiliarySockets);
    private readonly LogThrottle _logThrottle = new(time);

    public async Task<byte[]> RespondAsync(DnsQuery query, CancellationToken stopping)
    {
        // With recursors of its own, a host resolves other domains also while the members are down. A reverse lookup
        // goes to the members first, because the catalog may have the address.
        var name = query.Question.Name;
        var isOwn = IsIn(name, _domain) || IsIn(name, _otherDomain);
        var mayRecurse = recursors.IsEnabled && !isOwn;
        var asksMembers = !mayRecurse || DnsRecords.ParseReverseName(name) is not null;
        return (asksMembers ? await AskMembersAsync(query, stopping) : null)
            ?? (mayRecurse ? await recursors.ForwardAsync(query, stopping) : null)
            ?? query.Encode(query.CreateResponse(ReturnCode.ServerFailure));
    }

    private static bool IsIn(DomainName name, DomainName? domain) =>
        domain is not null && name.IsEqualOrSubDomainOf(domain);

    /// <summary>Returns the options that tell a member the host's token and rules.</summary>
    private static EDnsOptionBase[] Describe(AgentOptions agent, DnsRules rules)
    {
        List<EDnsOptionBase> described = [];
        if (agent.DnsToken.IfEmpty(agent.DefaultToken) is { Length: > 0 } token)
        {
            described.Add(
                new UnknownOption(AgentProtocol.DnsTokenOption, Encoding.ASCII.GetBytes(AclToken.DigestOf(token)))
            );
        }

        if (rules != DnsRules.None)
        {
            described.Add(new UnknownOption(AgentProtocol.DnsRulesOption, rules.Encode()));
        }

        return [.. described];
    }

    /// <summary>One domain may lie inside the other, and then the longer one counts.</summary>
    private EDnsOptionBase[] GetOptions(DomainName name) =>
        IsIn(name, _otherDomain) && !(IsIn(name, _domain) && _domain!.LabelCount > _otherDomain!.LabelCount)
            ? _otherOptions
            : _options;

    private async Task<byte[]?> AskMembersAsync(DnsQuery query, CancellationToken stopping)
    {
        using var pending = new PendingQuery(_queries, query.Client, stopping);
        try
        {
            return await RaceAsync(query, pending.Ended).WaitAsync(MaxWait, time, pending.Ended);
        }
        catch (TimeoutException)
        {
            Report("any server", "timeout");
        }
        catch (OperationCanceledException)
        {
            // The query has no place, or the agent stops.
        }

        return null;
    }

    /// <summary>Returns the first reply other than SERVFAIL, or null.</summary>
    private async Task<byte[]?> RaceAsync(DnsQuery query, CancellationToken ended)
    {
        var waiting = new Queue<Uri>(options.Servers.Prepend(servers.Current.Url).DistinctBy(url => url.DnsSafeHost));
        var open = new List<Task<byte[]?>>();
        while (waiting.Count + open.Count > 0 && !ended.IsCancellationRequested)
        {
            if (waiting.TryDequeue(out var server))
            {
                open.Add(AskAsync(server, query, ended));
            }

            Task any = Task.WhenAny(open);
            await any.WaitAsync(waiting.Count > 0 ? HeadStart : Timeout.InfiniteTimeSpan, time, ended)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (open.Find(attempt => attempt.IsCompleted) is not { } done)
            {
                continue;
            }

            open.Remove(done);
            if (await done is { } reply && DnsWire.GetCode(reply) != ReturnCode.ServerFailure)
            {
                return reply;
            }
        }

        return null;
    }

    private async Task<byte[]?> AskAsync(Uri server, DnsQuery query, CancellationToken ended)
    {
        try
        {
            return await Dialer.RaceAsync(await Dialer.ResolveAsync(server.DnsSafeHost, ended), SendAsync, time, ended);
        }
        catch (SocketException e)
        {
            Report(server.Host, e.Message);
            return null;
        }
        catch (OperationCanceledException)
        {
            return null;
        }

        Task<byte[]> SendAsync(IPAddress address, CancellationToken lost) =>
            DnsExchange.AskAsync(
                new(address, options.ServerDnsPort),
                query,
                ushort.MaxValue,
                GetOptions(query.Question.Name),
                lost
            );
    }

    private void Report(string server, string reason)
    {
        if (_logThrottle.ShouldLog(server))
        {
            logger.DnsServerFailed(server, reason);
        }
    }
}
