using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Consul.Model;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Checks the settings in the agent's files that only the members can honour: the datacenter, and ACLs that deny. If no
/// member answers, the agent starts all the same, because it must serve its host during an outage. It then keeps
/// asking, and stops when it learns of a difference.
/// </summary>
internal sealed class MemberRequirements(AgentOptions options, AgentSettings settings)
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private bool _isMet = !settings.RequiresAcls && settings.Get("datacenter").Length == 0;

    /// <summary>Gets the difference for which a running agent has stopped, or null.</summary>
    internal IOException? Failure { get; private set; }

    /// <summary>Asks all members at once, and changes nothing. Returns false if none has answered.</summary>
    /// <exception cref="IOException">The members differ from the files.</exception>
    internal async Task<bool> TryVerifyAsync(CancellationToken stopping)
    {
        if (_isMet)
        {
            return true;
        }

        using var client = new HttpClient(ServerSelector.CreateHandler(options));
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(Patience);
        Answer? answer = null;
        await foreach (var asked in Task.WhenEach(options.Servers.Select(url => AskAsync(client, url, timeout.Token))))
        {
            if ((answer ??= await asked) is not null)
            {
                await timeout.CancelAsync();
            }
        }

        stopping.ThrowIfCancellationRequested();
        if (answer is not null)
        {
            Compare(answer);
            _isMet = true;
        }

        return _isMet;
    }

    private void Compare(Answer members)
    {
        if (settings.Get("datacenter") is { Length: > 0 } own && !ConsulNames.AreEqual(own, members.Datacenter))
        {
            throw settings.Error(
                "datacenter",
                $"the members are the datacenter {members.Datacenter}, so names and requests with {own} would fail "
                    + $"unless they get --consul-datacenter {own}. {settings.Waive("datacenter")}"
            );
        }

        if (members.IsOpen)
        {
            var name = settings.Get("acl.default_policy").Length > 0 ? "acl.default_policy" : "acl_default_policy";
            throw settings.Error(
                name,
                "it denies access, and the members' Consul API serves everybody until you run 'paxosctl auth enable "
                    + $"--api consul'. {settings.Waive(name)}"
            );
        }
    }

    private async Task<Answer?> AskAsync(HttpClient client, Uri server, CancellationToken timeout)
    {
        try
        {
            var json = await client.GetByteArrayAsync(new Uri(server, "/v1/catalog/datacenters"), timeout);
            if (JsonSerializer.Deserialize(json, ConsulJson.Contract<string[]>()) is not [var datacenter, ..])
            {
                return null;
            }

            if (!settings.RequiresAcls)
            {
                return new Answer(datacenter, IsOpen: false);
            }

            using var token = await client.GetAsync(new Uri(server, "/v1/acl/token/self"), timeout);
            return token.StatusCode is HttpStatusCode.OK or HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized
                ? new Answer(datacenter, IsOpen: token.StatusCode == HttpStatusCode.Unauthorized)
                : null;
        }
        catch (Exception e) when (ServerClient.IsFailure(e) || e is JsonException)
        {
            // The agent's other requests report a member that fails.
            return null;
        }
    }

    /// <param name="Datacenter">The members' datacenter.</param>
    /// <param name="IsOpen">Whether they serve everybody, although the files deny access.</param>
    private sealed record Answer(string Datacenter, bool IsOpen);

    /// <summary>Repeats the check of a start at which no member has answered.</summary>
    internal sealed class Retry(MemberRequirements requirements, IHostApplicationLifetime lifetime, TimeProvider time)
        : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            try
            {
                while (!await requirements.TryVerifyAsync(stoppingToken))
                {
                    await Task.Delay(RetryDelay, time, stoppingToken);
                }
            }
            catch (IOException e)
            {
                // The host would bury the reason in a stack trace.
                requirements.Failure = e;
                lifetime.StopApplication();
            }
        }
    }
}
