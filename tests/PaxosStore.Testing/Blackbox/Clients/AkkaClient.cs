using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Lets one node of the application send messages to a facade actor, its own or that of another node. It chooses both
/// nodes anew after a failure, and now and then without one.
/// </summary>
/// <remarks>
/// A session is the ownership of a key that expires, as the guide describes it: a compare-and-set takes the key, and
/// renewals name its revision. Every confirmed renewal thus says that the session still owns the key, also the one that
/// follows the end of the session, when a rival may have taken the key.
/// </remarks>
internal sealed class AkkaClient(AkkaNodes nodes, FaultCounts counts, Random random) : IRegisterClient, ISessionClient
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private (int Sender, int Facade)? _route;
    private string _key = "";
    private long _revision;
    private TimeSpan _timeToLive;

    public ClientKind Kind => ClientKind.Akka;

    public string Member { get; private set; } = "";

    public string SessionId { get; private set; } = "";

    public async Task<Reading> GetAsync(string key)
    {
        var answer = await AskAsync(new FacadeCall(FacadeRequest.Get, key));
        return new Reading(answer.Value, answer.ModRevision, answer.Revision);
    }

    public async Task<long> PutAsync(string key, string value) =>
        (await AskAsync(new FacadeCall(FacadeRequest.Put, key, value))).Revision;

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value)
    {
        var answer = await AskAsync(new FacadeCall(FacadeRequest.CompareAndSet, key, value, expected.Version));
        return answer.Succeeded ? answer.Revision : null;
    }

    public async Task<SessionReply> OpenAsync(string name, TimeSpan timeout)
    {
        SessionId = $"{Guid.NewGuid():N}";
        var claim = new FacadeCall(FacadeRequest.CompareAndSet, name, SessionId) { TimeToLive = timeout };
        var answer = await AskAsync(claim);
        (_key, _revision, _timeToLive) = (name, answer.Revision, timeout);
        if (!answer.Succeeded)
        {
            await Task.Delay(PollInterval);
        }

        return new SessionReply(answer.Succeeded, timeout);
    }

    public async Task<SessionReply> AcquireAsync(string name) => await RenewAsync() with { Token = _revision };

    public async Task<SessionReply> RenewAsync()
    {
        var answer = await AskAsync(new FacadeCall(FacadeRequest.Renew, _key, Revision: _revision));
        return new SessionReply(answer.Succeeded, _timeToLive);
    }

    public Task<SessionReply> ReleaseAsync(string name) => CloseAsync();

    public async Task<SessionReply> CloseAsync()
    {
        await AskAsync(new FacadeCall(FacadeRequest.DeleteIf, _key, Revision: _revision));
        return new SessionReply();
    }

    public async Task<SessionReply> InspectAsync(string name)
    {
        var reading = await GetAsync(name);
        return new SessionReply(Token: reading.Version, Holder: reading.Value);
    }

    public void Abandon()
    {
        // Only requests renew a key.
    }

    public void Dispose()
    {
        // The connections belong to the nodes.
    }

    private async Task<FacadeAnswer> AskAsync(FacadeCall call)
    {
        var route = _route ?? (random.Next(nodes.Count), random.Next(nodes.Count));
        _route = null;
        Member = AkkaNodes.NameOf(route.Sender);
        var answer = await nodes.CallAsync(
            route.Sender,
            call with
            {
                Node = route.Facade,
                Timeout = ClusterAccess.Timeout,
            }
        );
        if (answer.Error is { } error)
        {
            throw answer.MayHaveHappened ? new TimeoutException(error) : new NotAppliedException(error);
        }

        if (answer.IsRemote)
        {
            counts.Add(AkkaNodes.RemoteAnswers, 1);
        }

        _route = random.Next(20) == 0 ? null : route;
        return answer;
    }
}
