using Etcdserverpb;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.HttpOverrides;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using PaxosStore.Testing.Users;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>Who gets in through a mapping, which keys it gets, and as whom it counts.</summary>
public sealed class AdmissionTests : MappingTest
{
    private static readonly (string, string) Ann = ("X-User", "ann");

    // The user "both" and the prefix cover k/. The key k/shared has the lease of x.
    private static readonly (string Method, string Target, string? Body)[] Outside =
    [
        ("GET", "/kv/x", null),
        ("HEAD", "/kv/x", null),
        ("GET", "/kv/k", null),
        ("GET", "/kv/k0", null),
        ("GET", "/kv?key=x", null),
        ("GET", "/kv", null),
        ("GET", "/kv?prefix=k", null),
        ("GET", "/kv?prefix=&from=k/", null),
        ("GET", "/kv?prefix=x&revision=3", null),
        ("GET", "/watch", null),
        ("GET", "/watch?key=x&after=0", null),
        ("GET", "/watch?prefix=k", null),
        ("PUT", "/kv/x", "v"),
        ("PUT", "/kv/lock?ttl=60", "v"),
        ("DELETE", "/kv/x", null),
        ("POST", "/renew/x", null),
        ("POST", "/renew/k/shared", null),
        ("POST", "/txn", Txn("{'if':[{'key':'x','value':'v'}],'then':[{'type':'put','key':'k/2','value':''}]}")),
        ("POST", "/txn", Txn("{'then':[{'type':'put','key':'k/2','value':''},{'type':'delete','key':'x'}]}")),
        ("POST", "/txn", Txn("{'then':[{'type':'put','keyBase64':'eA==','value':'','ttl':60}]}")),
    ];

    private static readonly (string Method, string Target, string? Body)[] Inside =
    [
        ("GET", "/kv/k/1", null),
        ("GET", "/kv?prefix=k/", null),
        ("GET", "/watch?prefix=k/", null),
        ("PUT", "/kv/k/2?ttl=60", "v"),
        ("POST", "/renew/k/1", null),
        ("DELETE", "/kv/k/2", null),
        ("POST", "/txn", Txn("{'if':[{'key':'k/1','exists':true}],'then':[{'type':'delete','key':'k/2'}]}")),
    ];

    public static TheoryData<string, bool> Decisions { get; } = Combine();

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Decisions))]
    public async Task No_way_to_map_gives_a_key_outside_of_the_mapping(string decision, bool hasUsers)
    {
        await CreateUsersAsync(hasUsers);
        var signedIn = new AuthorizationPolicyBuilder().RequireAuthenticatedUser().Build();
        await using var web = new WebHost(Api, services =>
        {
            WebHost.AddSignIn(services);
            services.AddAuthorization(options => options.FallbackPolicy = decision == "fallback" ? signedIn : null);
        });
        web.UseSignIn();
        var ways = (
            from user in (string?[])[null, "both"]
            from keys in (string?[])[null, "k/"]
            from readOnly in (bool[])[false, true]
            select (Path: $"/{user}-{keys?[0]}-{readOnly}", user, keys, readOnly)
        ).ToList();
        foreach (var (path, user, keys, readOnly) in ways)
        {
            var group = decision == "overruled" ? web.App.MapGroup("").AllowAnonymous() : web.App.MapGroup("");
            var routes = web.Map(path, user, keys, readOnly, group);
            _ = decision switch
            {
                "required" or "overruled" => routes.RequireAuthorization(),
                "policy" => routes.RequireAuthorization(signedIn),
                "anonymous" => routes.AllowAnonymous(),
                "group" => group.RequireAuthorization(),
                _ => null,
            };
        }

        await web.StartAsync();
        var isDecided = decision is "required" or "policy" or "anonymous" or "group";
        var dead = new List<string>();
        foreach (var (path, user, keys, readOnly) in ways)
        {
            // Not even root's password leads outside of what a mapping names.
            var password = Basic((user ?? keys) is null ? "both" : "root");
            var before = Api.Store.View.Revision;
            foreach (var (method, target, body) in Outside)
            {
                Assert.InRange(await StatusAsync(method, path + target, body), 401, 403);
                Assert.InRange(await StatusAsync(method, path + target, body, Ann), 401, 403);
                Assert.Equal(
                    (path + target, 403),
                    (path + target, await StatusAsync(method, path + target, body, Ann, password))
                );
            }

            Assert.Equal(before, Api.Store.View.Revision);
            var admitsCustomers = isDecided && (user is null ? keys is not null : hasUsers);
            var admitsUsers = hasUsers && user is null && decision != "overruled";
            foreach (var (method, target, body) in Inside)
            {
                var isServed = method == "GET" || !readOnly;
                var status = await (
                    admitsCustomers
                        ? StatusAsync(method, path + target, body, Ann)
                        : StatusAsync(method, path + target, body, Ann, password)
                );
                Assert.True(
                    status < 300 == (isServed && (admitsCustomers || admitsUsers)),
                    $"{method} {path}{target}: {status}"
                );
                if (!admitsCustomers)
                {
                    Assert.InRange(await StatusAsync(method, path + target, body, Ann), 401, 403);
                }
            }

            dead.AddRange(admitsCustomers || admitsUsers ? [] : [path]);
        }

        await Poll.UntilAsync("each dead mapping is reported", () => Warned().Count() >= dead.Count);
        Assert.Equal(dead.Order(), Warned().Order());

        IEnumerable<string> Warned() =>
            from line in web.Log.Lines()
            where line.Contains("serve nobody", StringComparison.Ordinal)
            select line.Split('"')[1];

        async Task<int> StatusAsync(string method, string target, string? body, params (string, string)[] headers)
        {
            using var reply = await web.SendAsync(method, target, body, headers);
            return reply.Status;
        }
    }

    [Fact]
    public async Task A_refusal_says_what_the_routes_serve_or_what_to_write()
    {
        await using var web = new WebHost(Api) { ApplicationUser = null };
        web.Map("/bare");
        web.Map("/k", keyPrefix: "k/", readOnly: true).AllowAnonymous();
        web.Map("/ghost", user: "ghost").AllowAnonymous();
        await web.StartAsync();

        var line = "MapPaxosStore(\"/bare\", keyPrefix: \"PREFIX/\").RequireAuthorization(\"POLICY\")";
        AssertProblem(403, line, await web.GetAsync("/bare/kv/k/1"));
        AssertProblem(403, "begin with \"k/\", only for reading", await web.SendAsync("PUT", "/k/kv/k/1", "v"));
        AssertProblem(403, "Enable authentication", await web.GetAsync("/ghost/kv/k/1"));

        await CreateUsersAsync(isEnabled: true);
        AssertProblem(403, "Set the option User", await web.GetAsync("/k/kv/k/1"));
        AssertProblem(403, "the store's user \"ghost\"", await web.GetAsync("/ghost/kv/k/1"));
    }

    [Fact]
    public async Task A_prefix_gives_no_more_than_the_application_has_and_a_transaction_names_the_key_outside()
    {
        await CreateUsersAsync(isEnabled: true);
        await using var web = new WebHost(Api) { ApplicationUser = "reader" };
        web.Map("/all", keyPrefix: "").AllowAnonymous();
        web.Map("/k", user: "root", keyPrefix: "k/").AllowAnonymous();
        await web.StartAsync();

        Assert.Equal(200, (await web.GetAsync("/all/kv/k/1")).Status);
        Assert.Equal(403, (await web.GetAsync("/all/kv/x")).Status);
        Assert.Equal(403, (await web.SendAsync("PUT", "/all/kv/k/1", "v")).Status);
        AssertProblem(403, "may not txn \"x\"", await web.SendAsync("POST", "/k/txn", Outside[^2].Body));
    }

    [Fact]
    public async Task The_watch_of_a_named_user_ends_when_authentication_is_disabled()
    {
        await CreateUsersAsync(isEnabled: true);
        await using var web = new WebHost(Api);
        web.Map("", user: "reader").AllowAnonymous();
        await web.StartAsync();
        using var watch = await web.GetAsync("/watch?prefix=k/");

        await Api.Client.Auth.AuthDisableAsync(new AuthDisableRequest(), await SignInAsRootAsync());
        await Api.Client.PutAsync("k/1");

        Assert.Equal(403, (await NextEventAsync(watch)).Data.GetProperty("status").GetInt32());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_web_caller_has_its_own_name_and_share(bool hasUsers)
    {
        await CreateUsersAsync(hasUsers);
        await using var web = new WebHost(Api, WebHost.AddSignIn);
        web.App.UseForwardedHeaders(new() { ForwardedHeaders = ForwardedHeaders.XForwardedFor });
        web.UseSignIn();
        web.Map("", keyPrefix: "k/").AllowAnonymous();
        await web.StartAsync();
        var (authors, shares) = (new List<(string, string)>(), new HashSet<string>());
        Api.Store.BeforeCommand = command =>
        {
            if (command.Origin is { Source: ChangeSource.Http } origin)
            {
                var author = command.Caller?.Sign(origin) ?? origin;
                authors.Add((author.User, author.Address));
                shares.Add(command.GetCallerName());
            }
        };

        (string, string)[][] callers =
        [
            [Ann],
            [("X-User", "bob%0Aby%20root")],
            [],
            [("X-Forwarded-For", "2001:db8::7")],
        ];
        foreach (var headers in callers)
        {
            Assert.Equal(204, (await web.SendAsync("PUT", $"/kv/k/web/{authors.Count}?ttl=60", "", headers)).Status);
        }

        Assert.Equal(
            [
                ("ann", "127.0.0.1"),
                ("bob?by root", "127.0.0.1"),
                ("anonymous", "127.0.0.1"),
                ("anonymous", "2001:db8::7"),
            ],
            authors
        );
        Assert.Equal(callers.Length, shares.Count);
        var owners = Kv.Keys.LeaseOwners.List(Api.Store.View, Kv.Auth.Caller.Member, addresses: []);
        Assert.Equal(
            callers.Length,
            owners.Where(lease => lease.Id is not (7 or 8)).DistinctBy(lease => lease.Owner).Count()
        );
    }

    private static TheoryData<string, bool> Combine()
    {
        var all = new TheoryData<string, bool>();
        foreach (
            var decision in (string[])["none", "fallback", "required", "policy", "anonymous", "group", "overruled"]
        )
        {
            all.Add(decision, false);
            all.Add(decision, true);
        }

        return all;
    }

    private async Task CreateUsersAsync(bool isEnabled)
    {
        await AuthTestUsers.CreateAsync(Api.Client);
        var root = await SignInAsRootAsync();
        await Api.Client.Kv.PutAsync(new PutRequest { Key = Expect.Bytes("k/shared"), Lease = 8 }, root);
        if (!isEnabled)
        {
            await Api.Client.Auth.AuthDisableAsync(new AuthDisableRequest(), root);
        }
    }

    private async Task<Grpc.Core.Metadata> SignInAsRootAsync() =>
        [new("token", (await Api.Client.Auth.AuthenticateAsync(new() { Name = "root", Password = "root" })).Token)];
}
