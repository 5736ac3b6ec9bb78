using System.Net;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.Queries;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Answers DNS queries from this member's own state, so it needs no quorum.</summary>
internal sealed class DnsResponder(
    IKvStore store,
    StartupGate gate,
    OutageMonitor outages,
    DnsRecursors recursors,
    QueryExecutor queries,
    CatalogIndex index,
    ClientAccounts accounts,
    SignInMonitor signIns,
    ConsulOptions options,
    TimeProvider time,
    ILogger<DnsResponder> logger
) : IDnsResponder
{
    private const int MaxAliasDepth = 3;

    // All resolvers count as one client, because the sender of a datagram can invent its address.
    private static readonly SignInMonitor.ClientKey Resolvers = new(User: "", "the DNS port", ClientApi.Consul);

    // Waiting longer is useless, because a resolver gives up and repeats its query after a few seconds.
    private static readonly TimeSpan MaxHold = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxLookupTime = TimeSpan.FromSeconds(2);

    // Limits the lookups for one response. The client can resolve the remaining targets itself.
    private const int MaxResolvedTargets = 16;

    private readonly string? _defaultDigest =
        options.DefaultToken.Length > 0 ? AclToken.DigestOf(options.DefaultToken) : null;
    private readonly LogThrottle _logThrottle = new(time);

    public async Task<byte[]> RespondAsync(DnsQuery query, CancellationToken stopping)
    {
        using var timeout = new CancellationTokenSource(MaxHold + MaxLookupTime, time);
        using var sender = new ConnectionAccount(accounts, new IPEndPoint(query.Client, 0), abort: static () => { });
        using var account = sender.OpenRequest();
        account.Memory.Subject = "a DNS query";
        try
        {
            account.Memory.ChargeInput(MemoryFactors.DnsQueryBytes);

            var rules = query.Rules?.ApplyTo(options) ?? options;

            // Other domains need neither the store nor a token. If they waited for the store, a member that is its own
            // host's resolver could not look up the peers without which it can't serve.
            if (!DnsZone.MayAnswer(query.Question.Name, rules))
            {
                return await ForwardAsync(query, stopping);
            }

            if (outages.Refuses(acceptsStale: true))
            {
                throw new KvException(KvErrorCode.OutOfService);
            }

            await gate.PassAsync(MaxHold, CancellationToken.None);
            await account.AdmitAsync("DNS", timeout.Token);
            return await AnswerAsync(query, rules, account, stopping);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            if (e is KvException { Code: KvErrorCode.AuthFailed } && _logThrottle.ShouldLog("token"))
            {
                logger.DnsTokenUnknown(query.Client);
            }

            // Resolvers try another server after SERVFAIL, and do not cache it as a missing name.
            return query.Encode(CreateResponse(query, ReturnCode.ServerFailure));
        }
    }

    private DnsMessage CreateResponse(DnsQuery query, ReturnCode code)
    {
        var response = query.CreateResponse(code);
        response.IsRecursionAllowed = recursors.IsEnabled;
        return response;
    }

    private async Task<byte[]> AnswerAsync(
        DnsQuery query,
        ConsulOptions rules,
        RequestAccount account,
        CancellationToken stopping
    )
    {
        var response = CreateResponse(query, ReturnCode.NoError);
        var question = query.Question;
        var view = account.Meter(store.View);
        var anonymous = view.Auth.IsOpen(ClientApi.Consul)
            ? new CallerView(view, Caller.Guest(ClientApi.Consul))
            : CallerView.Anonymous(view);
        var catalog = new ConsulCatalog(anonymous, store.Status.Members, options.Datacenter, index);
        var digest = query.TokenDigest ?? _defaultDigest;
        if (digest is not null)
        {
            catalog = catalog.ForToken(digest, time.GetUtcNow(), store.LogTimeEstimate);
        }

        var zone = new DnsZone(catalog, rules, account, prepared => queries.Execute(catalog, prepared, query.Client));
        if (zone.Contains(question.Name))
        {
            if (view.Auth.IsOpen(ClientApi.Consul) && string.IsNullOrEmpty(digest))
            {
                signIns.RecordSuccess(Resolvers, usesCertificate: false, account.Presence);
            }

            var found = await LookupAsync(zone, query, response, stopping);
            var records = DnsSizeLimit.Trim(found, query);
            response.IsTruncated =
                rules.DnsMarksTruncation
                && query.Protocol == TransportProtocol.Udp
                && records.Answers.Count < found.Answers.Count;
            response.IsAuthoritiveAnswer = true;
            response.AnswerRecords.AddRange(records.Answers);
            response.AdditionalRecords.AddRange(records.Additional);
        }
        else if (zone.LookupPointer(question.Name) is { } pointer)
        {
            response.IsAuthoritiveAnswer = true;
            response.AnswerRecords.Add(pointer);
        }
        else
        {
            return await ForwardAsync(query, stopping);
        }

        return query.Encode(response);
    }

    /// <summary>Returns the records of a name, and sets the response code and the authority section.</summary>
    private async Task<ZoneRecords> LookupAsync(
        DnsZone zone,
        DnsQuery query,
        DnsMessage response,
        CancellationToken stopping
    )
    {
        var question = query.Question;
        switch (question.RecordType)
        {
            case RecordType.Ns:
                return zone.GetNameServers();
            case RecordType.Soa:
                var servers = zone.GetNameServers();
                response.AuthorityRecords.AddRange(servers.Answers);
                return servers with { Answers = [zone.GetSoa(time.GetUtcNow())] };
            case RecordType.Axfr:
                response.ReturnCode = ReturnCode.NotImplemented;
                return new ZoneRecords([], []);
        }

        var records = zone.Lookup(question);
        if (records is not { Answers.Count: > 0 })
        {
            response.ReturnCode = records is null ? ReturnCode.NxDomain : ReturnCode.NoError;
            response.AuthorityRecords.Add(zone.GetSoa(time.GetUtcNow()));
            return records ?? new ZoneRecords([], []);
        }

        if (records.Answers[0] is CNameRecord alias)
        {
            var type = question.RecordType == RecordType.Aaaa ? RecordType.Aaaa : RecordType.A;
            records.Answers.InsertRange(1, await ResolveAsync(zone, query, alias.CanonicalName, type, stopping));
        }

        var known = records.Additional.OfType<AddressRecordBase>().Select(record => record.Name);
        var targets = records.Answers.OfType<SrvRecord>().Select(server => server.Target).Except(known);
        var addresses = await Task.WhenAll(
            targets.Take(MaxResolvedTargets).Select(target => ResolveAsync(zone, query, target, RecordType.A, stopping))
        );
        records.Additional.AddRange(addresses.SelectMany(found => found));
        return records;
    }

    /// <summary>Resolves a host name through the zone and the recursors, following aliases.</summary>
    private async Task<List<DnsRecordBase>> ResolveAsync(
        DnsZone zone,
        DnsQuery query,
        DomainName host,
        RecordType type,
        CancellationToken stopping
    )
    {
        var records = new List<DnsRecordBase>();
        for (var depth = 0; depth < MaxAliasDepth; depth++)
        {
            var question = new DnsQuestion(host, type, RecordClass.INet);
            if (!zone.Contains(host))
            {
                var external = await recursors.ResolveAsync(query, question, stopping);
                return [.. records, .. external.Where(record => DnsRecords.Answers(record, type))];
            }

            var answers = zone.Lookup(question)?.Answers ?? [];
            records.AddRange(answers);
            if (answers is not [CNameRecord alias])
            {
                break;
            }

            host = alias.CanonicalName;
        }

        return records;
    }

    private async Task<byte[]> ForwardAsync(DnsQuery query, CancellationToken stopping)
    {
        if (await recursors.ForwardAsync(query, stopping) is { } reply)
        {
            return reply;
        }

        var isReverse = query.Question.Name.Labels is [.., var top] && ConsulNames.AreEqual(top, "arpa");
        var code = recursors.IsEnabled || isReverse ? ReturnCode.ServerFailure : ReturnCode.Refused;
        return query.Encode(CreateResponse(query, code));
    }
}
