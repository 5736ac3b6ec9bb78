using System.Diagnostics;
using System.Net;
using Akka.Configuration;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node;
using PaxosStore.Testing;
using Xunit.Abstractions;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>
/// A real member gets a handler and a command that burn CPU and tell nobody. One user keeps 200 calls of each under
/// way, which is 4 and 20 seconds of work, and another user must hardly notice.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
public sealed class UndeclaredCostTests(ITestOutputHelper output) : IDisposable
{
    private const int Flooders = 200;
    private const int LeaseSeconds = 5;

    private static readonly TimeSpan CommandTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan HandlerTime = TimeSpan.FromMilliseconds(100);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();
    private readonly int _port = FreePorts.One();
    private int _slowCommands;
    private int _slowHandlers;

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_flood_of_slow_handlers_and_commands_delays_no_other_user_and_ends_no_lease()
    {
        await using var member = StartMember();
        await member.Ready;
        member.State.Files = new SlowValues(member.State.Files!, this);
        await using var app = await StartApisAsync(member);
        using var flooder = new EtcdClient($"http://127.0.0.1:{_port}");
        using var bystander = new EtcdClient(flooder.Endpoint);
        var (batch, patroni) = await CreateUsersAsync(bystander);
        var lease = await bystander.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseSeconds }, patroni);

        using var end = new CancellationTokenSource();
        var flood = FloodAsync(flooder, new CallOptions(batch, cancellationToken: end.Token));
        var overtakers = await ObserveAsync(bystander, patroni, lease.ID);
        await end.CancelAsync();
        await flood;

        var p99 = overtakers.Order().ElementAt(overtakers.Count * 99 / 100);
        output.WriteLine(
            $"p99 {p99} of {overtakers.Count} calls, beside {_slowHandlers} handlers and {_slowCommands} commands"
        );

        // In the order of arrival, each call would wait for all the flooders.
        Assert.InRange(p99, 0, Flooders / 4);
        Assert.True(_slowHandlers > 20 && _slowCommands > 100, "The flood must be served too.");
    }

    private static void Burn(TimeSpan time, ref int count)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < time; )
        {
            Thread.SpinWait(100);
        }

        Interlocked.Increment(ref count);
    }

    private static async Task<(Metadata, Metadata)> CreateUsersAsync(EtcdClient client)
    {
        foreach (var user in (string[])["root", "batch", "patroni"])
        {
            await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "secret" });
            await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = "root" });
        }

        await client.Auth.AuthEnableAsync(new AuthEnableRequest());
        return (await SignInAsync("batch"), await SignInAsync("patroni"));

        async Task<Metadata> SignInAsync(string user) =>
            [new("token", (await client.Auth.AuthenticateAsync(new() { Name = user, Password = "secret" })).Token)];
    }

    private static Task FloodAsync(EtcdClient client, CallOptions options)
    {
        var bytes = Marshallers.Create<byte[]>(message => message, message => message);
        var slow = new Method<byte[], byte[]>(MethodType.Unary, "test.Slow", "Burn", bytes, bytes);
        var put = new PutRequest { Key = Bytes("slow"), Value = ByteString.CopyFrom(new byte[LargeValue.MinBytes]) };
        var invoker = client.Channel.CreateCallInvoker();
        Func<Task>[] calls =
        [
            () => invoker.AsyncUnaryCall(slow, host: null, options, []).ResponseAsync,
            () => client.Kv.PutAsync(put, options).ResponseAsync,
        ];
        return Task.WhenAll(Enumerable.Repeat(calls, Flooders).SelectMany(pair => pair.Select(RepeatAsync)));

        async Task RepeatAsync(Func<Task> call)
        {
            while (!options.CancellationToken.IsCancellationRequested)
            {
                // The flooder's own calls may time out.
                await call().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Writes, reads and renews for twice the life of the lease. Returns how many slow calls ended during each call.
    /// </summary>
    private async Task<List<int>> ObserveAsync(EtcdClient client, Metadata user, long lease)
    {
        var overtakers = new List<int>();
        using var renewals = client.Lease.LeaseKeepAlive(user);
        Func<Task>[] calls =
        [
            () => client.Kv.PutAsync(new PutRequest { Key = Bytes("leader"), Lease = lease }, user).ResponseAsync,
            () => client.Kv.RangeAsync(new RangeRequest { Key = Bytes("leader") }, user).ResponseAsync,
            RenewAsync,
        ];
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < 2 * LeaseSeconds; )
        {
            var before = CountSlowCalls();
            await calls[overtakers.Count % calls.Length]();
            overtakers.Add(CountSlowCalls() - before);
        }

        return overtakers;

        int CountSlowCalls() => Volatile.Read(ref _slowCommands) + Volatile.Read(ref _slowHandlers);

        async Task RenewAsync()
        {
            await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
            Assert.True(await renewals.ResponseStream.MoveNext());
            Assert.Equal(LeaseSeconds, renewals.ResponseStream.Current.TTL);
        }
    }

    private PaxosMember StartMember()
    {
        var peer = $"http://127.0.0.1:{FreePorts.One()}";
        var config = ConfigurationFactory.ParseString(
            $$"""
            paxosstore {
              name = n1
              data-dir = "{{_directory.FullName}}"
              listen-peer-urls = "{{peer}}"
              initial-advertise-peer-urls = "{{peer}}"
              initial-cluster = "n1={{peer}}"
            }
            """
        );
        return PaxosMember.Start(MemberSettings.FromConfig(config), NullLogger.Instance);
    }

    private async Task<WebApplication> StartApisAsync(PaxosMember member)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton(member.Store).AddSingleton(member.Admin).AddSingleton(member.Status);
        builder.AddApiServer(new CommonOptions());
        builder.Services.AddEtcdApi(new EtcdApiOptions());
        builder.Services.AddSingleton(
            new ServiceBinding(methods => methods.AddUnary<StatusRequest>("test.Slow", "Burn", Handle))
        );
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenShared(IPAddress.Loopback, _port));
        var app = builder.Build();
        app.MapEtcdApi();
        await app.StartAsync();
        return app;

        ValueTask<EtcdReply> Handle(StatusRequest request, ServerCallContext call)
        {
            Burn(HandlerTime, ref _slowHandlers);
            return new(new EtcdReply(new StatusResponse()));
        }
    }

    /// <summary>Makes each put of a large value a slow command.</summary>
    private sealed class SlowValues(IValueWriter files, UndeclaredCostTests test) : IValueWriter
    {
        public LargeValue Add(ReadOnlySpan<byte> bytes)
        {
            Burn(CommandTime, ref test._slowCommands);
            return files.Add(bytes);
        }
    }
}
