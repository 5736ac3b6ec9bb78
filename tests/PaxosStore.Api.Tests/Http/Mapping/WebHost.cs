using System.Net;
using System.Security.Claims;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api.Etcd.Http.Mapping;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>A web application that maps the facade as <c>MapPaxosStore</c> does, but of an in-memory store.</summary>
internal sealed class WebHost : IAsyncDisposable
{
    private readonly ApiHost _member;
    private readonly FacadeClient _client = new();

    public WebHost(ApiHost member, Action<IServiceCollection>? addServices = null)
    {
        _member = member;
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, port: 0));
        builder.Logging.AddProvider(Log);
        builder.Services.AddRouting();
        addServices?.Invoke(builder.Services);
        App = builder.Build();
    }

    public WebApplication App { get; }

    public FakeLoggerProvider Log { get; } = FakeLogs.Warnings();

    /// <summary>Gets the option <c>User</c> of the embedded member.</summary>
    public string? ApplicationUser { get; init; } = "root";

    public int Port => new Uri(App.Urls.Single()).Port;

    /// <summary>Gets or sets the port of a proxy through which the requests go.</summary>
    public int? ProxyPort { get; set; }

    public static Task<ApiHost> StartMemberAsync() =>
        ApiHost.StartAsync(addServices: services =>
            services
                .AddSingleton<FacadePort>()
                .AddSingleton<LocalConnections>()
                .AddHostedService(provider => provider.GetRequiredService<LocalConnections>())
        );

    /// <summary>Registers a cookie's challenge and the authorization, for <see cref="UseSignIn"/>.</summary>
    public static void AddSignIn(IServiceCollection services)
    {
        services.AddDataProtection().UseEphemeralDataProtectionProvider();
        services.AddAuthorization().AddAuthentication().AddCookie();
    }

    /// <summary>Signs in the caller whom the header <c>X-User</c> names.</summary>
    public void UseSignIn() =>
        App.Use(
                (http, next) =>
                {
                    if (http.Request.Headers["X-User"] is [{ } name])
                    {
                        var claim = new Claim(ClaimTypes.Name, Uri.UnescapeDataString(name));
                        http.User = new ClaimsPrincipal(new ClaimsIdentity([claim], "test"));
                    }

                    return next(http);
                }
            )
            .UseAuthorization();

    public RouteGroupBuilder Map(
        string path,
        string? user = null,
        string? keyPrefix = null,
        bool readOnly = false,
        IEndpointRouteBuilder? group = null
    )
    {
        var mapping = new FacadeMapping(path, user, keyPrefix, readOnly) { ApplicationUser = ApplicationUser };
        var port = Task.FromResult(_member.Services.GetRequiredService<FacadePort>());
        return new MappedFacade(mapping, _ => port, App.Lifetime).Map(group ?? App);
    }

    public Task StartAsync() => App.StartAsync();

    /// <summary>Sends a request. Its body is labelled as a form, as by <c>curl -d</c>.</summary>
    public Task<FacadeReply> SendAsync(string method, string target, string? body, params (string, string)[] headers) =>
        SendBytesAsync(method, target, body is null ? null : Encoding.UTF8.GetBytes(body), headers);

    public Task<FacadeReply> SendBytesAsync(
        string method,
        string target,
        byte[]? body,
        params (string, string)[] headers
    ) =>
        _client.SendAsync(
            method,
            $"http://127.0.0.1:{ProxyPort ?? Port}{target}",
            body,
            body is null ? headers : [.. headers, ("Content-Type", "application/x-www-form-urlencoded")]
        );

    public Task<FacadeReply> GetAsync(string target, params (string, string)[] headers) =>
        SendAsync("GET", target, body: null, headers);

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await App.StopAsync();
        await App.DisposeAsync();
    }
}
