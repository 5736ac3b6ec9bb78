using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Etcd.Http;
using PaxosStore.Api.Etcd.Http.Mapping;

namespace PaxosStore.Embedded;

/// <summary>Serves the HTTP facade of an embedded member in the application's own web server.</summary>
public static class FacadeEndpointExtensions
{
    /// <summary>Maps <c>/kv</c>, <c>/watch</c>, <c>/renew</c>, <c>/txn</c> and <c>/openapi.json</c>.</summary>
    /// <remarks>
    /// To admit the application's own callers, name a <paramref name="keyPrefix"/> or a <paramref name="user"/>, and
    /// add <c>RequireAuthorization</c> or <c>AllowAnonymous</c>. A fallback policy does not count. Otherwise each
    /// caller must sign in as a user of the store, with its own <c>Authorization</c> header. On an instance that
    /// <see cref="EmbeddedMember.IsClient">is a client</see>, the routes answer 503.
    /// </remarks>
    /// <param name="endpoints">The application, or one of its groups.</param>
    /// <param name="path">The path in front of these routes, such as <c>/store</c>.</param>
    /// <param name="user">
    /// The user of the store whose permissions the callers get. The routes refuse everybody while the store's
    /// authentication is disabled.
    /// </param>
    /// <param name="keyPrefix">
    /// The routes serve only the keys that begin with this text, such as <c>shop/</c>. URLs name the whole key. An
    /// empty text means all keys. Without <paramref name="user"/>, the application's callers get these keys as far as
    /// <see cref="EmbeddedOptions.User"/> may use them.
    /// </param>
    /// <param name="readOnly">Whether the routes refuse all writes and renewals.</param>
    /// <returns>The routes, for conventions such as <c>RequireAuthorization</c> and <c>RequireCors</c>.</returns>
    /// <exception cref="InvalidOperationException">The host embeds no member.</exception>
    public static IEndpointConventionBuilder MapPaxosStore(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string path = "",
        string? user = null,
        string? keyPrefix = null,
        bool readOnly = false
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        if (user is not null)
        {
            ArgumentException.ThrowIfNullOrWhiteSpace(user);
        }

        var services = endpoints.ServiceProvider;
        var instance = services.GetService<EmbeddedMember>()
            ?? throw new InvalidOperationException(
                "MapPaxosStore serves an embedded member, but the host has none. Call services.AddPaxosStore()."
            );
        var member = instance.Local;
        var mapping = new FacadeMapping(path, user, keyPrefix, readOnly)
        {
            ApplicationUser = string.IsNullOrEmpty(member?.User) ? null : member.User,
        };
        return new MappedFacade(mapping, GetPortAsync, services.GetRequiredService<IHostApplicationLifetime>()).Map(
            endpoints
        );

        // Only a member can confine a request to the mapping's keys and user. If a client passed the request on, the
        // caller would get all the rights of the application.
        async Task<FacadePort> GetPortAsync(CancellationToken cancellation) =>
            member is null
                ? throw new HttpProblem(
                    StatusCodes.Status503ServiceUnavailable,
                    $"This instance is a client, so it can't serve MapPaxosStore(\"{path}\"). Send these requests to "
                        + "the instances that Members names."
                )
                : (await member.GetApiAsync(cancellation)).Facade;
    }
}
