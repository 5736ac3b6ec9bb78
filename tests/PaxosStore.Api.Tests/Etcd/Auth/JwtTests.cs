using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.Etcd;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd.Auth;

public sealed class JwtTests : IDisposable
{
    private const string InvalidToken = "Unauthenticated etcdserver: invalid auth token";

    // RSA keys are slow to generate, so the tests share them by name.
    private static readonly ConcurrentDictionary<string, (string Private, string Public)> KeyPairs = new();

    private readonly string _folder = Directory.CreateTempSubdirectory("paxosstore-jwt-").FullName;

    private static ClusterMetadata Cluster
    {
        get
        {
            using var store = new InMemoryKvStore();
            return store.View.Cluster;
        }
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData("RS256")]
    [InlineData("PS512")]
    [InlineData("ES256")]
    [InlineData("HS256")]
    public async Task A_token_is_valid_until_the_password_of_its_user_changes(string method)
    {
        await using var api = await OpenAsync(Option(method));
        var token = (
            await api.Client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "p" })
        ).Token;
        Assert.Equal(3, token.Split('.').Length);
        var metadata = new Metadata { { "authorization", "Bearer " + token } };
        await api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, metadata);
        await api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") }, metadata);

        await api.Store.ExecuteAsync(new RoleAddCommand("r") { Caller = Caller.Member }, default);
        await api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, metadata);

        await api.Store.ExecuteAsync(new UserPasswordCommand("root", "x") { Caller = Caller.Member }, default);
        const string old = "etcdserver: revision of auth store is old";
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            old,
            api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, metadata)
        );
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            old,
            api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") }, metadata)
        );
    }

    [Fact]
    public async Task A_stream_stays_open_after_its_token_becomes_stale()
    {
        await using var api = await OpenAsync(Option("ES256"));
        await api.Client.Lease.LeaseGrantAsync(
            new LeaseGrantRequest { ID = 7, TTL = 60 },
            new Metadata { { "token", await SignInAsync(api.Client) } }
        );
        var metadata = new Metadata { { "token", await SignInAsync(api.Client) } };
        using var stream = api.Client.Lease.LeaseKeepAlive(metadata);
        for (var i = 0; i < 3; i++)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 7 });
            Assert.True(await stream.ResponseStream.MoveNext(default));
            Assert.Equal(60, stream.ResponseStream.Current.TTL);
            await api.Store.ExecuteAsync(new UserPasswordCommand("root", $"p{i}") { Caller = Caller.Member }, default);
        }

        using var late = api.Client.Lease.LeaseKeepAlive(metadata);
        await late.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 7 });
        await AssertRpcErrorAsync(StatusCode.InvalidArgument, "etcdserver: revision of auth store is old", () =>
            late.ResponseStream.MoveNext(default)
        );
    }

    [Fact]
    public async Task Forged_tokens_are_rejected()
    {
        await using var api = await OpenAsync(Option("RS256"));
        var token = (
            await api.Client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "p" })
        ).Token;
        var parts = token.Split('.');
        var claims = Encoding.UTF8.GetString(
            Convert.FromBase64String(parts[1].PadRight((parts[1].Length + 3) / 4 * 4, '='))
        );
        var other = JwtTokens
            .Parse(Option("RS256", "other"), TimeProvider.System)!
            .Create("root", 3, api.Store.View.Cluster.Incarnation);
        var publicKey = Path.Combine(_folder, "RS256.pub");
        var confused = JwtTokens
            .Parse($"jwt,sign-method=HS256,priv-key={publicKey}", TimeProvider.System)!
            .Create("root", 3, api.Store.View.Cluster.Incarnation);
        string[] forged =
        [
            "x",
            parts[0] + "." + parts[1] + ".",
            "." + parts[1] + "." + parts[2],
            other,
            confused,
            Base64("""{"alg":"none","typ":"JWT"}""") + "." + parts[1] + ".",
            parts[0] + "." + Base64(claims.Replace("root", "r00t", StringComparison.Ordinal)) + "." + parts[2],
        ];
        foreach (var candidate in forged)
        {
            var call = api.Client.Kv.RangeAsync(
                new RangeRequest { Key = Bytes("k") },
                new Metadata { { "token", candidate } }
            );
            await AssertRpcErrorAsync(StatusCode.Unauthenticated, "etcdserver: invalid auth token", call);
        }
    }

    /// <summary>
    /// After a migration, etcd and this API accept each other's tokens and reject the same invalid ones. For
    /// key-value requests, both also reject tokens with a stale auth revision.
    /// </summary>
    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("RS256")]
    [InlineData("PS512")]
    [InlineData("ES256")]
    [InlineData("HS256")]
    public async Task Tokens_are_interchangeable_with_etcd(string method)
    {
        RealEtcd.Require();
        var option = Option(method);
        await using var etcd = await RealEtcd.StartAsync("--auth-token", option, "--bcrypt-cost", "4");
        using var client = new EtcdClient(etcd.Endpoint);
        await PrepareAsync(client);
        var theirs = await SignInAsync(client);
        await using var unrelated = await OpenAsync(option);
        Assert.Equal(InvalidToken, await PutAsync(unrelated.Client, theirs));
        await using var api = await RestoreAsync(client, theirs, option, bump: 0);
        var ours = await SignInAsync(api.Client);
        Assert.Equal(("done", "done"), await ForBothAsync(theirs));
        Assert.Equal(("done", "done"), await ForBothAsync(ours));
        foreach (var wrong in new[] { "x", ours[..^4], ours.Replace('.', '-'), ours + "." })
        {
            Assert.Equal((InvalidToken, InvalidToken), await ForBothAsync(wrong));
        }

        foreach (var candidate in new[] { client, api.Client })
        {
            await candidate.Auth.RoleAddAsync(
                new AuthRoleAddRequest { Name = "r" },
                new Metadata { { "token", ours } }
            );
        }

        const string old = "InvalidArgument etcdserver: revision of auth store is old";

        // Unlike etcd, a member outdates a token only with a change to its user.
        Assert.Equal(("done", old), await ForBothAsync(theirs));
        Assert.Equal(("done", old), await ForBothAsync(ours));

        async Task<(string Api, string Etcd)> ForBothAsync(string token) =>
            (await PutAsync(api.Client, token), await PutAsync(client, token));
    }

    [Theory]
    [InlineData(0, "done")]
    [InlineData(1_000, InvalidToken)]
    public async Task A_token_survives_a_migration_but_not_a_restore(long bump, string expected)
    {
        var option = Option("HS256");
        await using var old = await OpenAsync(option);
        var token = await SignInAsync(old.Client);

        await using var restored = await RestoreAsync(old.Client, token, option, bump);

        Assert.Equal(expected, await PutAsync(restored.Client, token));
        Assert.Equal("done", await PutAsync(restored.Client, await SignInAsync(restored.Client)));
    }

    [Fact]
    public async Task A_token_of_an_earlier_store_with_the_same_key_is_rejected()
    {
        var option = Option("HS256");
        await using var earlier = await OpenAsync(option);
        await using var later = await ApiHost.StartAsync(
            common: o => o.AuthToken = option,
            store: new InMemoryKvStore(new KvStateMachine(), client: 2)
        );
        await PrepareAsync(later.Client);

        Assert.Equal(InvalidToken, await PutAsync(later.Client, await SignInAsync(earlier.Client)));
    }

    /// <summary>Restores a backup, and serves the state that a member then loads from its first snapshot.</summary>
    private static async Task<ApiHost> RestoreAsync(EtcdClient source, string token, string option, long bump)
    {
        using var call = source.Maintenance.Snapshot(new SnapshotRequest(), new Metadata { { "token", token } });
        var backup = (await call.ResponseStream.ReadAllAsync().ToListAsync()).SelectMany(part => part.Blob).ToArray();
        var restored = new KvBackupReader(
            (at, to) => backup.AsSpan((int)at, to.Length).CopyTo(to),
            backup.Length
        ).Restore(new RestoreOptions(bump));
        using var reader = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(restored.View, 4096))
        {
            reader.Add(chunk.Span);
        }

        var store = new InMemoryKvStore(reader.Complete(), client: 2);
        return await ApiHost.StartAsync(common: o => o.AuthToken = option, store: store);
    }

    private static async Task<string> SignInAsync(EtcdClient client) =>
        (await client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "p" })).Token;

    private static async Task<string> PutAsync(EtcdClient client, string token)
    {
        try
        {
            await client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, new Metadata { { "token", token } });
            return "done";
        }
        catch (RpcException e)
        {
            return $"{e.StatusCode} {e.Status.Detail}";
        }
    }

    [Fact]
    public async Task A_token_expires_after_its_ttl()
    {
        var time = new FakeTimeProvider();
        var tokens = JwtTokens.Parse(Option("ES256") + ",ttl=10m", time)!;
        var token = tokens.Create("ann", 7, Cluster.Incarnation);
        time.Advance(TimeSpan.FromSeconds(599));
        Assert.Equal(new Caller("ann", 7), await tokens.ReadAsync(token, Cluster));
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Null(await tokens.ReadAsync(token, Cluster));
    }

    [Fact]
    public async Task A_member_with_only_the_public_key_can_verify_but_not_issue_tokens()
    {
        var token = JwtTokens.Parse(Option("RS256"), TimeProvider.System)!.Create("ann", 7, Cluster.Incarnation);
        var verifier = JwtTokens.Parse(
            $"jwt,sign-method=RS256,pub-key={Path.Combine(_folder, "RS256.pub")}",
            TimeProvider.System
        )!;
        Assert.Equal(new Caller("ann", 7), await verifier.ReadAsync(token, Cluster));
        Assert.Equal(KvErrorCode.AuthFailed, Assert.Throws<KvException>(() => verifier.Create("ann", 7, 1)).Code);
    }

    [Theory]
    [InlineData("RS256")]
    [InlineData("ES256")]
    public async Task The_public_key_may_be_a_certificate(string method)
    {
        var option = Option(method);
        using AsymmetricAlgorithm key = method[0] == 'E' ? ECDsa.Create() : RSA.Create();
        key.ImportFromPem(await File.ReadAllTextAsync(Path.Combine(_folder, method + ".key")));
        var request = key is RSA rsa
            ? new CertificateRequest("CN=jwt", rsa, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            : new CertificateRequest("CN=jwt", (ECDsa)key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddDays(1));
        await File.WriteAllTextAsync(Path.Combine(_folder, method + ".pub"), certificate.ExportCertificatePem());

        var tokens = JwtTokens.Parse(option, TimeProvider.System)!;

        Assert.Equal(
            new Caller("ann", 7),
            await tokens.ReadAsync(tokens.Create("ann", 7, Cluster.Incarnation), Cluster)
        );
    }

    [Theory]
    [InlineData("complex", "is neither 'simple' nor 'jwt")]
    [InlineData("jwt", "sign-method is missing")]
    [InlineData("jwt,sign-method=RS256", "pub-key or priv-key is missing")]
    [InlineData("jwt,sign-method=none,priv-key=x", "sign-method: 'none' is not one of RS256")]
    [InlineData("jwt,sign-method=RS256,sign-method=RS256", "sign-method is specified twice")]
    [InlineData("jwt,colour=red", "'colour' is not one of")]
    [InlineData("jwt,sign-method=RS256,priv-key=/nowhere", "/nowhere contains no private key for RS256")]
    [InlineData("jwt,sign-method=RS256,priv-key=RS256.pub", "contains no private key")]
    [InlineData("jwt,sign-method=RS256,priv-key=RS256.key,pub-key=other.pub", "are not a key pair")]
    [InlineData("jwt,sign-method=HS256,priv-key=RS256.short", "a key is too short for HS256")]
    [InlineData("jwt,sign-method=RS256,priv-key=RS256.key,ttl=soon", "ttl: 'soon' is invalid")]
    public void An_invalid_option_gives_a_descriptive_error(string option, string expected)
    {
        Option("RS256");
        Option("RS256", "other");
        File.WriteAllText(Path.Combine(_folder, "RS256.short"), "secret");
        option = option
            .Replace("RS256.", Path.Combine(_folder, "RS256."), StringComparison.Ordinal)
            .Replace("other.", Path.Combine(_folder, "other."), StringComparison.Ordinal);
        Assert.Contains(
            expected,
            Assert.Throws<FormatException>(() => CommonOptions.CheckAuthToken(option)).Message,
            StringComparison.Ordinal
        );
    }

    private static (string Private, string Public) CreateKeyPair(string method)
    {
        using AsymmetricAlgorithm pair =
            method[0] == 'E' ? ECDsa.Create(ECCurve.NamedCurves.nistP256) : RSA.Create(2048);
        return (pair.ExportPkcs8PrivateKeyPem(), pair.ExportSubjectPublicKeyInfoPem());
    }

    private static string Base64(string text) =>
        Convert.ToBase64String(Encoding.UTF8.GetBytes(text)).TrimEnd('=').Replace('+', '-').Replace('/', '_');

    private string Option(string method, string? name = null)
    {
        var key = Path.Combine(_folder, (name ?? method) + ".key");
        var pub = Path.Combine(_folder, (name ?? method) + ".pub");
        if (method[0] == 'H')
        {
            File.WriteAllBytes(key, RandomNumberGenerator.GetBytes(64));
            return $"jwt,sign-method={method},priv-key={key}";
        }

        var pair = KeyPairs.GetOrAdd(name ?? method, _ => CreateKeyPair(method));
        File.WriteAllText(key, pair.Private);
        File.WriteAllText(pub, pair.Public);
        return $"jwt,sign-method={method},pub-key={pub},priv-key={key}";
    }

    private static async Task<ApiHost> OpenAsync(string option)
    {
        var api = await ApiHost.StartAsync(common: o => o.AuthToken = option);
        await PrepareAsync(api.Client);
        return api;
    }

    private static async Task PrepareAsync(EtcdClient client)
    {
        await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "p" });
        await client.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" });
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await client.Auth.AuthEnableAsync(new AuthEnableRequest());
    }
}
