using System.Net;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Sends requests to the selected server in the name of this node, and retries them when that is safe.
/// </summary>
internal sealed class ServerClient(AgentOptions options, ServerSelector servers, BodyBudget bodies, TimeProvider time)
    : HttpMessageHandler
{
    private static readonly TimeSpan ShortPatience = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RetryWindow = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan MinServedTime = TimeSpan.FromSeconds(1);
    private static readonly string NoLeader = ConsulException.From(new KvException(KvErrorCode.NoLeader)).Message;
    private static readonly string Stopped = ConsulException.From(new KvException(KvErrorCode.Stopped)).Message;

    private readonly HttpMessageInvoker _invoker = new(ServerSelector.CreateHandler(options));

    // Whether a request has waited in vain, and no server has answered the agent since.
    private volatile bool _isSilent;

    internal static bool IsFailure(Exception e) =>
        e is HttpRequestException or IOException or OperationCanceledException;

    internal static string Explain(Exception failure) =>
        failure switch
        {
            OperationCanceledException => "no answer in time",
            HttpRequestException { HttpRequestError: HttpRequestError.ResponseEnded } =>
                "the server closed the connection without an answer",
            _ => failure.GetBaseException().Message,
        };

    /// <inheritdoc cref="ServerSelector.GetAdvice"/>
    internal string GetAdvice() => servers.GetAdvice(servers.Current.Url);

    /// <summary>
    /// Returns how long a program's request may wait for the servers. During an outage that is only a moment, which is
    /// enough to notice their return.
    /// </summary>
    internal TimeSpan Shorten(TimeSpan patience) => _isSilent ? ShortPatience : patience;

    /// <summary>Sends one of the agent's own requests. The caller reads and disposes the response.</summary>
    /// <param name="path">The route.</param>
    /// <param name="body">The body.</param>
    /// <param name="by">Whose credentials the request has, or null for the agent's own.</param>
    /// <param name="cancellation">Ends the attempts.</param>
    /// <exception cref="ConsulException">A server has refused the request.</exception>
    /// <exception cref="HttpRequestException">No server has answered.</exception>
    internal Task<HttpResponseMessage> PutAsync(
        string path,
        byte[] body,
        Registrant? by,
        CancellationToken cancellation
    ) => PutAsync(path, body, by, retries: true, cancellation);

    /// <summary>Sends one of the agent's own requests. Returns null if no server answers in time.</summary>
    /// <exception cref="ConsulException">A server has refused the request.</exception>
    internal async Task<string?> TryPutAsync(
        string path,
        byte[] body,
        Registrant? by,
        TimeSpan patience,
        CancellationToken aborted
    )
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        timeout.CancelAfter(patience);
        try
        {
            using var response = await PutAsync(path, body, by, retries: patience > ShortPatience, timeout.Token);
            return await response.Content.ReadAsStringAsync(timeout.Token);
        }
        catch (Exception e) when (IsFailure(e) && !aborted.IsCancellationRequested)
        {
            return null;
        }
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        await using var body = bodies.CreateBuffer();
        return await RetryAsync(await BufferedRequest.FromAsync(request, body, cancellationToken), cancellationToken);
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _invoker.Dispose();
        }

        base.Dispose(disposing);
    }

    private async Task<HttpResponseMessage> PutAsync(
        string path,
        byte[] body,
        Registrant? by,
        bool retries,
        CancellationToken cancellation
    )
    {
        // A program's request never gets the agent's token. Without one of its own, the server uses the default token.
        var isAgents = by is null or { File.Length: > 0, Token: "" };
        var headers = new Dictionary<string, string> { ["X-Consul-Token"] = isAgents ? options.Token : by!.Token };
        if (by?.Login is { } login)
        {
            headers["Authorization"] = login;
        }

        var request = new BufferedRequest(HttpMethod.Put, path, headers, body);
        var response = await SendOwnAsync(request, retries, cancellation);
        _isSilent = false;
        if (response.IsSuccessStatusCode)
        {
            return response;
        }

        using var refusal = response;

        // Retry with the default token. Consul uses that one for a definition without a token, so in a setup that comes
        // from Consul, the agent's own token may lack the permission.
        if (
            refusal.StatusCode == HttpStatusCode.Forbidden
            && isAgents
            && options is { Token.Length: > 0, DefaultToken.Length: > 0 }
        )
        {
            return await PutAsync(path, body, Registrant.Anybody, retries, cancellation);
        }

        throw new ConsulException((int)refusal.StatusCode, await refusal.Content.ReadAsStringAsync(cancellation));
    }

    /// <summary>
    /// Notices an outage by any request, also by a sync or by one whose program has left. If only a program that waits
    /// for the agent's whole patience could reveal it, a load balancer with a shorter timeout would get no answer.
    /// </summary>
    private async Task<HttpResponseMessage> SendOwnAsync(
        BufferedRequest request,
        bool retries,
        CancellationToken cancellation
    )
    {
        var start = time.GetTimestamp();
        try
        {
            return await (
                retries ? RetryAsync(request, cancellation) : SendOnceAsync(request, servers.Current, cancellation)
            );
        }
        catch (Exception e) when (IsFailure(e) && time.GetElapsedTime(start) >= ShortPatience)
        {
            _isSilent = true;
            throw;
        }
    }

    private async Task<HttpResponseMessage> RetryAsync(BufferedRequest request, CancellationToken cancellation)
    {
        long? firstFailure = null;
        while (true)
        {
            var server = servers.Current;
            var start = time.GetTimestamp();
            try
            {
                return await SendOnceAsync(request, server, cancellation);
            }
            catch (Exception e) when (IsFailure(e) && !cancellation.IsCancellationRequested)
            {
                // Retries stop some time after the first failure. A blocking query can run for minutes and see several
                // servers fail, so restart that time for each new outage.
                var isAbandoned = server.Abandoned.IsCancellationRequested;
                var hasSwitched = servers.Current.Url != server.Url;
                var wasServed = IsInterruption(e) && time.GetElapsedTime(start) >= MinServedTime;
                if (firstFailure is null || hasSwitched || wasServed)
                {
                    firstFailure = time.GetTimestamp();
                }

                var isCutOff = isAbandoned && !hasSwitched;
                var isSafe = request.IsRepeatable || IsUnsent(e);
                var isLate = time.GetElapsedTime(firstFailure.Value) >= RetryWindow;
                if (!isSafe || isCutOff || isLate)
                {
                    var outcome = isSafe ? "" : "; the write may have been applied";
                    throw new HttpRequestException(
                        $"{Explain(e)} (server {server.Url.Authority}){outcome}{servers.GetAdvice(server.Url)}"
                    );
                }
            }

            await Task.Delay(RetryDelay, time, cancellation);
        }
    }

    /// <summary>Whether a server took the request, and then went away.</summary>
    private static bool IsInterruption(Exception failure) =>
        failure is not OperationCanceledException && !IsUnsent(failure) && failure.Message != NoLeader;

    private static bool IsUnsent(Exception failure) =>
        (failure as HttpRequestException)?.HttpRequestError
            is HttpRequestError.ConnectionError
                or HttpRequestError.NameResolutionError
                or HttpRequestError.SecureConnectionError;

    private async Task<HttpResponseMessage> SendOnceAsync(
        BufferedRequest request,
        SelectedServer server,
        CancellationToken cancellation
    )
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(cancellation, server.Abandoned);
        using var message = request.ToMessage(server.Url);
        Overwrite(AgentProtocol.NodeHeader, options.NodeName);
        Overwrite(AgentProtocol.AddressHeader, options.Address.ToString());
        Overwrite(AgentProtocol.TokenHeader, options.Token.IfEmpty(options.DefaultToken));
        Overwrite(AgentProtocol.DefaultTokenHeader, options.DefaultToken);
        var response = await _invoker.SendAsync(message, attempt.Token);
        if (response.StatusCode == HttpStatusCode.InternalServerError)
        {
            var error = await response.Content.ReadAsStringAsync(attempt.Token);
            if (error == NoLeader || error == Stopped)
            {
                response.Dispose();
                throw new HttpRequestException(error);
            }
        }

        return response;

        void Overwrite(string name, string value)
        {
            message.Headers.Remove(name);
            message.Headers.Add(name, value);
        }
    }
}
