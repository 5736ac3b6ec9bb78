using Authpb;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// Changes users, roles and permissions at random on two empty etcd endpoints, reads and writes as several users, some
/// with wrong credentials or none, and compares replies and errors. The first endpoint defines the expected results,
/// except for the <see cref="KnownDifferences"/>.
/// </summary>
public sealed class AuthDifferentialRun
{
    private const string Anonymous = "nobody";
    private const string InvalidTokenUser = "stranger";
    private static readonly string[] Users = ["u0", "u1", "u2", "u3"];
    private static readonly string[] Roles = ["r0", "r1", "r2"];

    // Each range starts at a different key. For two ranges with the same start, etcd keeps both grants, while
    // PaxosStore replaces the first.
    private static readonly (string Key, string End)[] Ranges =
    [
        ("a1", ""),
        ("a0", "a5"),
        ("a4", "b4"),
        ("a/b", "a/b9"),
        ("b2", ""),
        ("b4", "c"),
        ("c/0", "\0"),
        ("k3", "k7"),
        ("k", ""),
    ];

    private readonly string[] _endpoints;
    private readonly int _operations;
    private readonly bool _overJson;
    private readonly Random _random;
    private readonly GeneratorState _state;
    private readonly Dictionary<(string, Side), string> _tokens = [];
    private readonly Report _report;
    private bool _enabled;

    /// <summary>Sets the two endpoints and the size of the run.</summary>
    public AuthDifferentialRun(string endpointA, string endpointB, int seed, int operations, bool overJson = false)
    {
        _endpoints = [endpointA, endpointB];
        _operations = operations;
        _overJson = overJson;
        _random = new Random(seed);
        _report = new Report(seed);
        _state = new GeneratorState(_report);
    }

    /// <summary>Runs the comparison.</summary>
    public async Task<Report> RunAsync(CancellationToken cancellation = default)
    {
        using var reference = new EtcdClient(_endpoints[0], _overJson);
        using var tested = new EtcdClient(_endpoints[1], _overJson);
        foreach (var operation in SetupOperations().TakeWhile(_ => _report.ReferenceLost is null))
        {
            await operation.CompareAsync(reference, tested, _state, _report);
        }

        await DifferentialLoop.RunAsync(_report, _operations, StepAsync, cancellation);
        return _report;

        Task StepAsync()
        {
            var operation = NextOperation();
            _report.Begin("Auth");
            return operation.CompareAsync(reference, tested, _state, _report);
        }
    }

    private IEnumerable<Operation> SetupOperations()
    {
        var root = new AuthUserAddRequest { Name = "root", Password = "root" };
        yield return new Operation("AuthEnable", root, async (c, _) =>
            await c.Auth.AuthEnableAsync(new AuthEnableRequest())
        );
        yield return new Operation("UserAdd", root, async (c, _) => await c.Auth.UserAddAsync(root));
        yield return new Operation("AuthEnable", root, async (c, _) =>
            await c.Auth.AuthEnableAsync(new AuthEnableRequest())
        );
        yield return new Operation("Authenticate", root, async (c, _) =>
            await c.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "root" })
        );
        yield return new Operation("RoleAdd", root, async (c, _) =>
            await c.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" })
        );
        yield return new Operation(
            "RoleGet",
            root,
            async (c, _) => await c.Auth.RoleGetAsync(new AuthRoleGetRequest { Role = "root" }),
            Permissions("root")
        );
        yield return new Operation("Grant", root, async (c, _) =>
            await c.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" })
        );
        foreach (var user in Users)
        {
            var add = new AuthUserAddRequest { Name = user, Password = user };
            yield return new Operation("UserAdd", add, async (c, _) => await c.Auth.UserAddAsync(add));
        }

        for (var i = 0; i < 20; i++)
        {
            yield return Grant(Anonymous);
        }
    }

    private Operation NextOperation() =>
        _random.Next(100) switch
        {
            < 2 when !_enabled => ToggleAuth(enable: true),
            < 30 when !_enabled => ToggleAuth(enable: true),
            0 when _random.Next(4) == 0 => ToggleAuth(enable: false),
            < 8 => Authenticate(),
            < 40 => Manage(),
            _ => UseKeys(),
        };

    private Operation ToggleAuth(bool enable)
    {
        var caller = enable ? Anonymous : RandomCaller();
        return new Operation(
            "Auth" + (enable ? "Enable" : "Disable") + " as " + caller,
            new AuthEnableRequest(),
            async (c, side) =>
            {
                IMessage reply = enable
                    ? await c.Auth.AuthEnableAsync(new AuthEnableRequest(), CreateHeadersFor(caller, side))
                    : await c.Auth.AuthDisableAsync(new AuthDisableRequest(), CreateHeadersFor(caller, side));
                if (side == Side.Tested)
                {
                    _enabled = enable;
                }

                return reply;
            }
        );
    }

    private Operation Authenticate()
    {
        var user = _random.Next(12) switch
        {
            0 => "nope",
            1 => "np",
            < 5 => "root",
            _ => Pick(Users),
        };
        var request = new AuthenticateRequest { Name = user, Password = _random.Next(12) == 0 ? "wrong" : user };
        return new Operation("Authenticate", request, async (c, side) =>
        {
            var reply = await c.Auth.AuthenticateAsync(request);
            _tokens[(user, side)] = reply.Token;
            return new AuthenticateResponse { Header = reply.Header };
        });
    }

    private Operation Manage()
    {
        // Usually act as root, because other users cannot make most changes.
        var caller = _random.Next(5) == 0 ? RandomCaller() : "root";
        var user = _random.Next(12) == 0 ? "nope" : Pick([.. Users, "np", "root"]);
        var role = _random.Next(12) == 0 ? "nope" : Pick([.. Roles, "root"]);
        var (key, end) = Ranges[_random.Next(Ranges.Length)];
        var permission = new Permission
        {
            PermType = (Permission.Types.Type)_random.Next(3),
            Key = Bytes(key),
            RangeEnd = Bytes(end),
        };
        return _random.Next(30) switch
        {
            0 => Call(
                caller,
                new AuthUserAddRequest { Name = _random.Next(8) == 0 ? "" : user, Password = user },
                (c, q, m) => c.Auth.UserAddAsync(q, m)
            ),
            1 => Call(
                caller,
                new AuthUserAddRequest
                {
                    Name = "np",
                    Options = new UserAddOptions { NoPassword = true },
                },
                (c, q, m) => c.Auth.UserAddAsync(q, m)
            ),
            2 => Call(caller, new AuthUserDeleteRequest { Name = user }, (c, q, m) => c.Auth.UserDeleteAsync(q, m)),
            // For a user without a password, etcd reports a change that has no effect, and PaxosStore an error.
            3 => Call(
                caller,
                new AuthUserChangePasswordRequest { Name = user == "np" ? "nope" : user, Password = user },
                (c, q, m) => c.Auth.UserChangePasswordAsync(q, m)
            ),
            < 9 => Call(
                caller,
                new AuthUserGrantRoleRequest { User = user, Role = _random.Next(3) == 0 ? role : Pick(Roles) },
                (c, q, m) => c.Auth.UserGrantRoleAsync(q, m)
            ),
            < 11 => Call(caller, new AuthUserRevokeRoleRequest { Name = user, Role = role }, (c, q, m) =>
                c.Auth.UserRevokeRoleAsync(q, m)
            ),
            < 14 => Call(caller, new AuthRoleAddRequest { Name = _random.Next(10) == 0 ? "" : role }, (c, q, m) =>
                c.Auth.RoleAddAsync(q, m)
            ),
            14 => Call(caller, new AuthRoleDeleteRequest { Role = role }, (c, q, m) => c.Auth.RoleDeleteAsync(q, m)),
            < 20 => Call(caller, new AuthRoleGrantPermissionRequest { Name = role, Perm = permission }, (c, q, m) =>
                c.Auth.RoleGrantPermissionAsync(q, m)
            ),
            < 22 => Call(
                caller,
                new AuthRoleRevokePermissionRequest
                {
                    Role = role,
                    Key = Bytes(key),
                    RangeEnd = Bytes(end),
                },
                (c, q, m) => c.Auth.RoleRevokePermissionAsync(q, m)
            ),
            < 24 => Call(RandomCaller(), new AuthUserGetRequest { Name = user }, (c, q, m) =>
                c.Auth.UserGetAsync(q, m)
            ),
            < 26 => Call(
                RandomCaller(),
                new AuthRoleGetRequest { Role = role },
                (c, q, m) => c.Auth.RoleGetAsync(q, m),
                Permissions(role)
            ),
            < 28 => Call(RandomCaller(), new AuthUserListRequest(), (c, q, m) => c.Auth.UserListAsync(q, m)),
            _ => Call(RandomCaller(), new AuthRoleListRequest(), (c, q, m) => c.Auth.RoleListAsync(q, m)),
        };
    }

    private Action<IMessage>? Permissions(string role) =>
        role == "root" ? reply => KnownDifferences.RootRole(_state, (AuthRoleGetResponse)reply) : null;

    private Operation UseKeys()
    {
        var caller = RandomCaller();
        var keys = new KvGenerator(_random, _state);
        switch (_random.Next(100))
        {
            case < 35:
                var range = keys.Range();
                range.RangeEnd = KnownDifferences.ValidRangeEnd(_state, range.Key, range.RangeEnd);
                return Call(
                    caller,
                    range,
                    (c, q, m) => c.Kv.RangeAsync(q, m),
                    r => ReplyNormalizer.SortTies(_state, range, (RangeResponse)r)
                );
            case < 60:
                return Call(caller, KnownDifferences.ClearIgnoreFlags(_state, keys.Put()), (c, q, m) =>
                    c.Kv.PutAsync(q, m)
                );
            case < 70:
                var delete = keys.Delete();
                delete.RangeEnd = KnownDifferences.ValidRangeEnd(_state, delete.Key, delete.RangeEnd);
                return Call(caller, delete, (c, q, m) => c.Kv.DeleteRangeAsync(q, m));
            case < 90:
                var txn = KnownDifferences.TxnThatEtcdAuthorizes(_state, keys);
                return Call(
                    caller,
                    txn,
                    (c, q, m) => c.Kv.TxnAsync(q, m),
                    r => ReplyNormalizer.SortTies(_state, txn, (TxnResponse)r)
                );
            case < 96 when Known() is { } holder:
                return Grant(holder);
            default:
                return Call(Known() ?? InvalidTokenUser, new LeaseRevokeRequest { ID = PickLease() }, (c, q, m) =>
                    c.Lease.LeaseRevokeAsync(q, m)
                );
        }
    }

    /// <summary>Later requests use only leases without an owner, because only those behave as in etcd.</summary>
    private Operation Grant(string holder)
    {
        var grant = new LeaseGrantRequest { ID = _state.NextLease++, TTL = 3600 };
        if (_enabled)
        {
            _state.CountKnownDifference("a user's lease without keys (not used)");
        }
        else
        {
            _state.Leases.Add(grant.ID);
        }

        return Call(holder, grant, (c, q, m) => c.Lease.LeaseGrantAsync(q, m));
    }

    private Operation Call<TRequest, TReply>(
        string caller,
        TRequest request,
        Func<EtcdClient, TRequest, Metadata, AsyncUnaryCall<TReply>> call,
        Action<IMessage>? normalize = null
    )
        where TRequest : IMessage
        where TReply : IMessage =>
        new(
            $"{typeof(TRequest).Name} as {caller}",
            request,
            async (client, side) => await call(client, request, CreateHeadersFor(caller, side)),
            normalize
        );

    // A user who has not signed in, or cannot, sends no token. While authentication is disabled, no user sends one
    // over JSON, because etcd 3.4 still refuses unknown tokens then.
    private Metadata CreateHeadersFor(string caller, Side side)
    {
        if (!_enabled && _overJson)
        {
            if (caller != Anonymous)
            {
                _state.CountKnownDifference(KnownDifferences.TokenUnchecked);
            }

            return [];
        }

        if (caller == InvalidTokenUser)
        {
            return new Metadata { { "token", "abcdefghijklmnop.1" } };
        }

        return _tokens.TryGetValue((caller, side), out var token)
            ? new Metadata { { side == Side.Tested ? "authorization" : "token", token } }
            : [];
    }

    private string RandomCaller() =>
        _random.Next(12) switch
        {
            0 => Anonymous,
            1 => InvalidTokenUser,
            < 4 => "root",
            _ => Pick(Users),
        };

    // Only users with a token ask for leases, because etcd also serves some lease requests without credentials.
    private string? Known() =>
        Users
            .Append("root")
            .Where(u => _tokens.ContainsKey((u, Side.Reference)))
            .OrderBy(_ => _random.Next())
            .FirstOrDefault();

    private long PickLease() => _state.Leases.Count == 0 ? 999 : _state.Leases[_random.Next(_state.Leases.Count)];

    private string Pick(string[] items) => items[_random.Next(items.Length)];

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
