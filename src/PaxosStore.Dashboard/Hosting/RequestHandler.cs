using System.Security.Claims;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Extensions;
using Microsoft.AspNetCore.WebUtilities;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Dashboard.Access;
using PaxosStore.Dashboard.Common;
using PaxosStore.Dashboard.Trees;
using PaxosStore.Kv;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Hosting;

/// <summary>
/// Handles the dashboard's HTTP requests. Signing in is a plain form, so a caller without valid credentials gets static
/// pages only and never reaches Blazor.
/// </summary>
internal sealed class RequestHandler(
    IKvStore store,
    HealthMonitor monitor,
    Authenticator authenticator,
    OptionalApis apis,
    SignIns signIns,
    CircuitLimit circuits,
    IHostApplicationLifetime lifetime,
    TimeProvider time
)
{
    private const int MaxFormBytes = 4096;
    private const string Home = DashboardEndpoints.BasePath + "/";

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    /// <param name="http">The request, whose path is relative to the dashboard.</param>
    /// <param name="blazor">Serves Blazor's WebSocket.</param>
    public async Task HandleAsync(HttpContext http, RequestDelegate blazor)
    {
        try
        {
            await DispatchAsync(http, blazor);
        }
        catch (KvException e) when (!http.Response.HasStarted)
        {
            await WriteUnavailableAsync(http, e.Message);
        }
    }

    private Task DispatchAsync(HttpContext http, RequestDelegate blazor)
    {
        var isPost = HttpMethods.IsPost(http.Request.Method);
        if (http.Request.Path.StartsWithSegments("/assets", out var file))
        {
            return Assets.WriteFileAsync(http, file.ToString().TrimStart('/'));
        }

        return http.Request.Path.Value switch
        {
            null or "" => RedirectAsync(http, Home),
            "/_blazor" when http.WebSockets.IsWebSocketRequest => ServeCircuitAsync(http, blazor),
            "/_blazor/initializers" => Results.Text("[]", "application/json").ExecuteAsync(http),

            // The closing WebSocket ends the circuit.
            "/_blazor/disconnect" => Task.CompletedTask,
            "/sign-out" when isPost => SignOutAsync(http),
            _ when !store.HasState => WriteUnavailableAsync(http, ExplainWait()),
            _ => isPost ? SignInAsync(http) : WritePageAsync(http),
        };
    }

    /// <summary>Nobody can sign in yet, so it tells only what <c>paxosctl status</c> tells everybody.</summary>
    private string ExplainWait()
    {
        var diagnosis = monitor.Diagnose(withNames: false);
        var problems = diagnosis
            .Problems.Where(problem => problem.Check is Diagnosis.QuorumCheck or "lag")
            .Select(problem => $"{Format.Capitalize(problem.Message)}. {problem.Advice}");
        var summary =
            $"Member {diagnosis.Reference.Own.Name} is not ready. It shows no data until it has caught up with a "
            + "majority of the members.";
        return string.Join("\n\n", problems.Append(summary));
    }

    private async Task WritePageAsync(HttpContext http)
    {
        if (await CreateVisitor(http, signIns.Find(http)).TryIdentifyAsync() is not { } state)
        {
            await Assets.WritePageAsync(http, "sign-in.html", StatusCodes.Status200OK);
        }
        else if (!circuits.HasCapacity(GetCaller(http, state)))
        {
            var connection = RequestAccount.Of(http).Connection;
            connection.Refusals.TableFull(connection.Remote, "dashboard pages");
            await WriteUnavailableAsync(http, "Too many dashboard pages are open on this member. Close some of them.");
        }
        else
        {
            await Assets.WritePageAsync(http, "index.html", StatusCodes.Status200OK);
        }
    }

    private async Task ServeCircuitAsync(HttpContext http, RequestDelegate blazor)
    {
        var visitor = CreateVisitor(http, signIns.Find(http));
        if (await visitor.TryIdentifyAsync() is not { } state)
        {
            await PlainText.WriteAsync(http, StatusCodes.Status403Forbidden, "Sign in first.");
            return;
        }

        var caller = GetCaller(http, state);
        if (!visitor.Account.Memory.TryCharge(MemoryFactors.PageBytes) || !circuits.TryAcquire(caller))
        {
            await PlainText.WriteAsync(http, StatusCodes.Status503ServiceUnavailable, "Too many pages are open.");
            return;
        }

        visitor.DraftOwner = Drafts.OwnerOf(store.Status.ClusterId, state);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(lifetime.ApplicationStopping);
        var watching = DisconnectWhenRejectedAsync(http, visitor, end.Token);
        try
        {
            http.User = new ClaimsPrincipal(visitor);
            await blazor(http);
        }
        finally
        {
            circuits.Release(caller);
            await end.CancelAsync();
            await watching;
        }
    }

    private static string GetCaller(HttpContext http, CallerView state)
    {
        var address = $"{http.Connection.RemoteIpAddress}";
        return state.Caller?.GetNameAt(address) ?? address;
    }

    /// <summary>Closes the connection when its credentials become invalid. The browser then shows the form.</summary>
    private async Task DisconnectWhenRejectedAsync(HttpContext http, Visitor visitor, CancellationToken end)
    {
        try
        {
            do
            {
                await Task.Delay(CheckInterval, time, end);
            } while (await visitor.TryIdentifyAsync() is not null);
        }
        catch (Exception e) when (e is OperationCanceledException or KvException)
        {
            // The browser has left, or the member is stopping.
        }

        http.Abort();
    }

    private async Task SignInAsync(HttpContext http)
    {
        if (await ReadCredentialsAsync(http) is not { } credentials)
        {
            await RefuseAsync("Enter a user and a password, or the secret ID of a Consul ACL token.");
            return;
        }

        var signIn = new SignIn(credentials);
        var visitor = CreateVisitor(http, signIn);
        if (await visitor.TryIdentifyAsync() is not { } state)
        {
            visitor.RecordRefusedSignIn(credentials.Login?.User);
            var reason = credentials.Login is null ? "The token is not valid." : "The user or password is wrong.";
            await RefuseAsync(reason, credentials.Login?.User);
            return;
        }

        if (state.Caller is not null)
        {
            signIns.Add(http, GetCaller(http, state), signIn);
        }

        await RedirectAsync(http, http.Request.GetEncodedPathAndQuery());

        Task RefuseAsync(string reason, string? user = null) =>
            Assets.WritePageAsync(http, "sign-in.html", StatusCodes.Status403Forbidden, reason, user);
    }

    private Task SignOutAsync(HttpContext http)
    {
        signIns.Remove(http);
        return RedirectAsync(http, Home);
    }

    private static async Task<Credentials?> ReadCredentialsAsync(HttpContext http)
    {
        if (http.Request is not { ContentType: "application/x-www-form-urlencoded", ContentLength: <= MaxFormBytes })
        {
            return null;
        }

        using var reader = new StreamReader(http.Request.Body, leaveOpen: true);
        var body = await reader.ReadToEndAsync(http.RequestAborted);
        var form = QueryHelpers.ParseQuery(body);
        if (Field("token").Trim() is { Length: > 0 } token)
        {
            return ConsulIds.IsUuid(token) ? new Credentials { Secret = token } : null;
        }

        return Field("user") is { Length: > 0 } user ? new Credentials(Login: new(user, Field("password"))) : null;

        string Field(string name) => form.GetValueOrDefault(name).ToString();
    }

    private Visitor CreateVisitor(HttpContext http, SignIn? signIn) => new(authenticator, http, signIn, apis.ZooKeeper);

    private static Task WriteUnavailableAsync(HttpContext http, string reason) =>
        Assets.WritePageAsync(http, "unavailable.html", StatusCodes.Status503ServiceUnavailable, reason);

    private static Task RedirectAsync(HttpContext http, string location)
    {
        http.Response.StatusCode = StatusCodes.Status303SeeOther;
        http.Response.Headers.Location = location;
        return Task.CompletedTask;
    }
}
