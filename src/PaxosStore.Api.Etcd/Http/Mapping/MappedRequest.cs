namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>The feature of a request that has come through the routes of an application.</summary>
/// <param name="Route">One of <see cref="HttpCall.Routes"/>.</param>
/// <param name="Access">Who gets in through the routes.</param>
/// <param name="Caller">The caller's name and limits.</param>
/// <param name="Body">What the application's middleware has left of the body.</param>
/// <param name="Stopping">Signals that the application or the member stops.</param>
internal sealed record MappedRequest(
    string Route,
    MappedAccess Access,
    WebCaller Caller,
    MappedBody Body,
    CancellationToken Stopping
);
