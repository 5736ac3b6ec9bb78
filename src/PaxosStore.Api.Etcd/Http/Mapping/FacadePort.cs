using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>
/// The member's side of mapped routes. It gives each request a connection of the member, because the member's limits on
/// memory and time are accounts of its own connections.
/// </summary>
internal sealed class FacadePort(
    LocalConnections connections,
    HttpRouter router,
    StartupGate gate,
    IKvStore store,
    IHostApplicationLifetime member
)
{
    /// <summary>Waits until the member has its state, and returns its users.</summary>
    internal async Task<AuthState> GetUsersAsync(CancellationToken cancellation)
    {
        await gate.WaitUntilOpenAsync(cancellation);
        return store.View.Auth;
    }

    /// <summary>Opens a connection for one request, which <see cref="ServeAsync"/> ends.</summary>
    /// <exception cref="IOException">The member stops, or has no memory for the connection.</exception>
    internal LocalConnection Connect(HttpContext http, MappedAccess access) =>
        // A caller on a Unix socket has no address, and would otherwise count as the application itself.
        connections.BeginCall(access.LentUser, new IPEndPoint(http.Connection.RemoteIpAddress ?? IPAddress.Any, 0));

    /// <summary>Runs a request. Returns false if it has ended without its reply.</summary>
    internal async Task<bool> ServeAsync(
        HttpContext http,
        LocalConnection connection,
        string target,
        MappedRequest request
    )
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(
            http.RequestAborted,
            connection.ConnectionClosed
        );
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(
            request.Stopping,
            member.ApplicationStopping
        );
        try
        {
            var features = CreateFeatures(http, connection, target, request with { Stopping = stopping.Token });
            var lifetime = new Lifetime(connection) { RequestAborted = end.Token };
            features.Set<IHttpRequestLifetimeFeature>(lifetime);
            await RequestFilter.ServeAsync(new DefaultHttpContext(features), connection.Account, router.ServeAsync);
            if (lifetime.IsAborted)
            {
                return false;
            }

            // The member leaves a small reply in the buffer, where a middleware that has replaced the body won't look.
            await http.Response.BodyWriter.FlushAsync(end.Token);
            return true;
        }
        finally
        {
            connection.Close();
            connection.EndCall();

            // The host's middleware must not go on in a turn of the member's slow requests.
            await Task.Yield();
        }
    }

    /// <summary>
    /// Returns the request as the member would get it on its own port. It has none of the features of the host's
    /// connection, so the member can neither close that connection nor take its certificate for a user.
    /// </summary>
    private static FeatureCollection CreateFeatures(
        HttpContext http,
        LocalConnection connection,
        string target,
        MappedRequest request
    )
    {
        var headers = new HeaderDictionary(http.Request.Headers.ToDictionary(StringComparer.OrdinalIgnoreCase));
        if (request.Access.IsByApplication)
        {
            headers.Remove("Authorization");
        }

        var features = new FeatureCollection(connection.Features);
        features.Set(request);
        features.Set<IHttpRequestFeature>(
            new HttpRequestFeature
            {
                Protocol = http.Request.Protocol,
                Method = http.Request.Method,
                Path = request.Route,
                RawTarget = target,
                Headers = headers,
                Body = http.Request.Body,
            }
        );
        features.Set(request.Body.Rewind());
        features.Set(http.Features.Get<IHttpRequestBodyDetectionFeature>());
        features.Set(http.Features.Get<IHttpResponseFeature>());
        features.Set(http.Features.Get<IHttpResponseBodyFeature>());
        return features;
    }

    private sealed class Lifetime(LocalConnection connection) : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public bool IsAborted { get; private set; }

        public void Abort()
        {
            IsAborted = true;
            connection.Abort();
        }
    }
}
