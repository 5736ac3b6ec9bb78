using System.Collections.Concurrent;
using System.Net;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Sends requests to the selected server in the name of this node, and retries them when that is safe.
/// </summary>
internal sealed class ServerClient(AgentOptions options, ServerSelector servers, TimeProvider time) : HttpMessageHandler
{
    private const int MaxMissedUpdates = 4096;
    private const int MaxMissedUpdateBytes = 16 * 1024;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RetryWindow = TimeSpan.FromSeconds(7);
    private static readonly TimeSpan MinServedTime = TimeSpan.FromSeconds(1);
    private static readonly string NoLeader = ConsulException.From(new KvException(KvErrorCode.NoLeader)).Message;
    private static readonly string Stopped = ConsulException.From(new KvException(KvErrorCode.Stopped)).Message;

    private readonly HttpMessageInvoker _invoker = new(ServerSelector.CreateHandler(options));
    private readonly BodyBudget _bodies = new();

    // The latest update of each TTL check, until a server has answered it.
    private readonly ConcurrentDictionary<string, PendingUpdate> _updates = new(StringComparer.OrdinalIgnoreCase);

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

    /// <summary>Sends one of the agent's own requests and returns the response body.</summary>
    /// <exception cref="HttpRequestException">The request failed. It has a status if the server refused it.</exception>
    internal async Task<string> PutAsync(string path, byte[] body, string? token, CancellationToken cancellation)
    {
        var headers = new Dictionary<string, string> { ["X-Consul-Token"] = token.IfEmpty(options.Token) };
        using var response = await RetryAsync(new BufferedRequest(HttpMethod.Put, path, headers, body), cancellation);
        var text = await response.Content.ReadAsStringAsync(cancellation);

        // Retry with the default token. Consul uses that one for a definition without a token, so in a setup that comes
        // from Consul, the agent's own token may lack the permission.
        if (
            response.StatusCode == HttpStatusCode.Forbidden
            && string.IsNullOrEmpty(token)
            && options is { Token.Length: > 0, DefaultToken.Length: > 0 }
        )
        {
            return await PutAsync(path, body, options.DefaultToken, cancellation);
        }

        return response.IsSuccessStatusCode
            ? text
            : throw new HttpRequestException($"{text} (status {(int)response.StatusCode})", null, response.StatusCode);
    }

    /// <summary>
    /// Delivers the TTL updates that failed during an outage. The rest of a TTL could otherwise run out before the
    /// application's next update.
    /// </summary>
    internal Task SendMissedUpdatesAsync(CancellationToken cancellation) =>
        Parallel.ForEachAsync(_updates.Where(entry => entry.Value.IsMissed), cancellation, async (entry, token) =>
        {
            using var response = await SendOnceAsync(entry.Value.Request, servers.Current, token);
            _updates.TryRemove(entry);
        });

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        await using var body = _bodies.CreateBuffer();
        var buffered = await BufferedRequest.FromAsync(request, body, cancellationToken);
        if (buffered.UpdatedCheck is not { } check)
        {
            return await RetryAsync(buffered, cancellationToken);
        }

        var update = new PendingUpdate(buffered, IsMissed: false);
        _updates.TryRemove(check, out _);
        if (_updates.Count < MaxMissedUpdates && buffered.Size <= MaxMissedUpdateBytes)
        {
            _updates[check] = update;
        }

        try
        {
            var response = await RetryAsync(buffered, cancellationToken);
            _updates.TryRemove(KeyValuePair.Create(check, update));
            return response;
        }
        catch (Exception e) when (IsFailure(e))
        {
            _updates.TryUpdate(check, update with { IsMissed = true }, update);
            throw;
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _invoker.Dispose();
        }

        base.Dispose(disposing);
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

    private sealed record PendingUpdate(BufferedRequest Request, bool IsMissed);
}
