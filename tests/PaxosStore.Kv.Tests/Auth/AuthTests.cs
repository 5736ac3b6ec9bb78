using System.Collections.Immutable;
using CsCheck;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

public class AuthTests
{
    private static readonly Caller Root = new("root", long.MaxValue);

    private static Caller As(string user) => new(user, long.MaxValue);

    /// <summary>Creates a state machine with the given permissions and authentication enabled.</summary>
    private static StateMachineHarness CreateWithAuth(params (string User, Access Access, KeyRange Range)[] grants)
    {
        var machine = new StateMachineHarness();
        Add(machine, "root");
        foreach (var (user, access, range) in grants)
        {
            if (!machine.View.Auth.Users.ContainsKey(user))
            {
                Add(machine, user);
            }

            AssertSucceeds(machine, new RoleGrantCommand(user, new Permission(access, range)));
        }

        AssertSucceeds(machine, new AuthSwitchCommand(Enable: true));
        return machine;
    }

    private static void Add(StateMachineHarness machine, string name)
    {
        AssertSucceeds(machine, new UserAddCommand(name, "hash of " + name));
        AssertSucceeds(machine, new RoleAddCommand(name));
        AssertSucceeds(machine, new UserRoleCommand(name, name, Grant: true));
    }

    private static void AssertSucceeds(StateMachineHarness machine, KvCommand command) =>
        Assert.IsType<DoneResult>(machine.Run(command with { Caller = command.Caller ?? Caller.Member }));

    private static KvErrorCode ErrorOf(StateMachineHarness machine, KvCommand command)
    {
        var before = machine.View;
        if (machine.Run(command) is not RefusedResult refused)
        {
            return KvErrorCode.None;
        }

        Assert.Equal((before.Revision, before.Auth.Revision), (machine.View.Revision, machine.View.Auth.Revision));
        return refused.Code;
    }

    private static WriteCommand Put(string key, Caller? caller, long lease = 0) =>
        new(new PutOp(Bytes.Of(key), Bytes.Of("v")) { Lease = lease }) { Caller = caller };

    [Fact]
    public void Enabling_auth_requires_the_root_user_and_takes_effect_with_the_next_command()
    {
        var machine = new StateMachineHarness();
        Assert.Equal(KvErrorCode.RootUserNotExist, ErrorOf(machine, new AuthSwitchCommand(true)));
        machine.Run(new UserAddCommand("root", "h"));
        Assert.Equal(KvErrorCode.RootRoleNotExist, ErrorOf(machine, new AuthSwitchCommand(true)));
        machine.Run(new UserRoleCommand("root", "root", true));
        var revision = machine.View.Auth.Revision;
        var results = machine.RunAll([
            new AuthSwitchCommand(true),
            Put("k", null),
            Put("k", Root),
            new AuthSwitchCommand(true) { Caller = Root },
        ]);
        Assert.Equal(KvErrorCode.UserEmpty, Assert.IsType<RefusedResult>(results[1].Result).Code);
        Assert.IsType<WriteResult>(results[2].Result);
        Assert.IsType<DoneResult>(results[3].Result);
        Assert.Equal((true, revision), (machine.View.Auth.Enabled, machine.View.Auth.Revision));
        AssertSucceeds(machine, new AuthSwitchCommand(false) { Caller = Root });
        Assert.Equal((false, revision + 1), (machine.View.Auth.Enabled, machine.View.Auth.Revision));
        Assert.IsType<WriteResult>(machine.Run(Put("k", null)));
    }

    [Fact]
    public void Commands_are_authorized_when_they_are_applied()
    {
        var machine = CreateWithAuth(("ann", Access.Write, Bytes.Range("a", "b")));
        var now = machine.View.Auth.Revision;
        Assert.Equal(KvErrorCode.UserEmpty, ErrorOf(machine, Put("a", null)));
        Assert.Equal(KvErrorCode.AuthOldRevision, ErrorOf(machine, Put("a", new Caller("ann", 1))));
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, Put("a", new Caller("ann", now))));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, Put("b", As("ann"))));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, Put("a", As("nobody"))));
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, Put("b", Caller.Member)));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, new CompactCommand(2) { Caller = As("ann") }));
        Assert.Equal(
            KvErrorCode.PermissionDenied,
            ErrorOf(machine, new AlarmCommand(true, 1, AlarmKind.NoSpace) { Caller = As("ann") })
        );
        Assert.Equal(
            KvErrorCode.PermissionDenied,
            ErrorOf(machine, new PublishMemberCommand(1, "n", []) { Caller = As("ann") })
        );
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, new TouchTokensCommand([]) { Caller = As("ann") }));
        Assert.Equal(KvErrorCode.UserEmpty, ErrorOf(machine, new TouchTokensCommand([])));

        // After a change of its password, a caller must authenticate again.
        AssertSucceeds(machine, new UserPasswordCommand("ann", "new"));
        Assert.Equal(KvErrorCode.AuthOldRevision, ErrorOf(machine, Put("a", new Caller("ann", now))));
        AssertSucceeds(machine, new UserDeleteCommand("ann"));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, Put("a", As("ann"))));
    }

    /// <summary>Compares the merged permissions of two roles with a brute-force check of each key.</summary>
    [Fact]
    public void Merged_permissions_match_a_brute_force_check()
    {
        string[] keys = ["a", "aa", "ab", "b", "ba", "bb", "c", "ca", "cb"];
        var anyRange = Gen.Select(Pick(keys), Pick([null, "", .. keys]))
            .Select(
                (start, end) => new KeyRange(Bytes.Of(start), end is null ? null : (ReadOnlyMemory<byte>?)Bytes.Of(end))
            );
        var anyGrant = Gen.Select(Gen.Int[1, 3], anyRange, Gen.Bool);
        Gen.Select(anyGrant.Array[0, 6], anyRange, Gen.Int[1, 3])
            .Sample(
                (grants, requested, access) =>
                {
                    var machine = CreateWithAuth(("ann", Access.None, KeyRange.SingleKey(Bytes.Of("z"))));
                    AssertSucceeds(machine, new RoleAddCommand("two"));
                    AssertSucceeds(machine, new UserRoleCommand("ann", "two", true));
                    foreach (var (kind, range, second) in grants)
                    {
                        AssertSucceeds(
                            machine,
                            new RoleGrantCommand(second ? "two" : "ann", new Permission((Access)kind, range))
                        );
                    }

                    // Within a role, the later grant for a range replaces the earlier one. The grants of several roles
                    // add up.
                    var role = machine.View.Auth.Roles;
                    var all = role["ann"].Permissions.AddRange(role["two"].Permissions);
                    var allowed = new[] { Access.Read, Access.Write }
                        .Where(a => ((Access)access).HasFlag(a))
                        .All(a => Covered(all, a, requested));
                    var verdict = machine.View.Auth.Check(As("ann"), (Access)access, requested);
                    if (!IsEmpty(requested))
                    {
                        Assert.Equal(allowed ? KvErrorCode.None : KvErrorCode.PermissionDenied, verdict);
                    }
                },
                iter: Profile.Cases(4_000),
                threads: 2
            );
    }

    private static Gen<T> Pick<T>(params T[] items) => Gen.Int[0, items.Length - 1].Select(i => items[i]);

    private static bool IsEmpty(KeyRange range) =>
        range.End is { IsEmpty: false } end && range.Start.Span.SequenceCompareTo(end.Span) >= 0;

    /// <summary>
    /// Checks one key per interval between adjacent range boundaries, because all keys in an interval have the same
    /// permissions. An interval starts at each boundary and at its successor.
    /// </summary>
    private static bool Covered(ImmutableArray<Permission> permissions, Access access, KeyRange requested)
    {
        var boundaries = permissions
            .SelectMany(p => new[] { p.Range.Start.ToArray(), p.Range.End is { IsEmpty: false } e ? e.ToArray() : [] })
            .Append(requested.Start.ToArray())
            .SelectMany(m => new[] { m, [.. m, 0], [.. m, 0, 0] })
            .Append([0xff, 0xff])
            .ToArray();
        return boundaries
            .Where(m => requested.Contains(m))
            .All(m => permissions.Any(p => p.Access.HasFlag(access) && p.Range.Contains(m)));
    }

    [Fact]
    public void A_renewal_and_a_check_of_a_key_copy_no_key()
    {
        var machine = CreateWithAuth(("ann", Access.Write, Bytes.Range("a", "b")));
        var key = new string('a', 1 << 20);
        var range = KeyRange.SingleKey(Bytes.Of(key));
        machine.Run(new LeaseGrantCommand(5, 60) { Caller = As("ann") });
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, Put(key, As("ann"), lease: 5)));
        var before = GC.GetAllocatedBytesForCurrentThread();

        var kept = (LeaseKeepAliveResult)machine.Run(new LeaseKeepAliveCommand([5]) { Caller = As("ann") });
        var error = machine.View.Auth.Check(As("ann"), Access.Write, range);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, key.Length / 2);
        Assert.Equal((60L, KvErrorCode.None), (kept.TtlSeconds[0], error));
    }

    [Fact]
    public void Using_a_lease_requires_write_access_to_its_keys()
    {
        var machine = CreateWithAuth(
            ("ann", Access.Write, Bytes.Range("a", "b")),
            ("bob", Access.Write, Bytes.Range("b", "c"))
        );
        machine.Run(new LeaseGrantCommand(5, 60) { Caller = As("ann") });
        machine.Run(new LeaseGrantCommand(6, 60) { Caller = As("bob") });
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, Put("a", As("ann"), lease: 5)));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, Put("b", As("bob"), lease: 5)));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, new LeaseRevokeCommand(5) { Caller = As("bob") }));
        var kept = (LeaseKeepAliveResult)machine.Run(new LeaseKeepAliveCommand([6, 5, 7]) { Caller = As("bob") });
        Assert.Equal([60L, LeaseKeepAliveResult.Denied, 0L], kept.TtlSeconds.ToArray());
        Assert.Equal(KvErrorCode.UserEmpty, ErrorOf(machine, new LeaseGrantCommand(8, 60)));
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, new LeaseRevokeCommand(5) { Caller = As("ann") }));

        // Lease expiry needs no permission.
        machine.Tick(61);
        Assert.Empty(machine.View.LeaseIds());
    }

    [Fact]
    public void Only_its_owner_and_root_can_end_a_lease_without_keys()
    {
        var machine = CreateWithAuth(
            ("ann", Access.Write, Bytes.Range("a", "b")),
            ("bob", Access.Write, Bytes.Range("b", "c"))
        );
        machine.Run(new LeaseGrantCommand(4, 60) { Caller = Caller.Member });
        foreach (var id in (long[])[5, 6, 7, 8])
        {
            machine.Run(new LeaseGrantCommand(id, 60) { Caller = As("ann") });
        }

        machine = machine.On(Bytes.Restore(Bytes.Snapshot(machine.View)));

        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, new LeaseRevokeCommand(5) { Caller = As("bob") }));
        Assert.Equal(KvErrorCode.PermissionDenied, ErrorOf(machine, Put("b", As("bob"), lease: 5)));
        AssertSucceeds(machine, new LeaseRevokeUnusedCommand([4, 5]) { Caller = As("bob") });
        Assert.Equal([5L, 6, 7, 8], machine.View.LeaseIds());

        Assert.Equal(KvErrorCode.None, ErrorOf(machine, Put("a", As("ann"), lease: 5)));
        AssertSucceeds(machine, new LeaseRevokeUnusedCommand([5, 6]) { Caller = As("ann") });
        Assert.Equal(KvErrorCode.None, ErrorOf(machine, new LeaseRevokeCommand(7) { Caller = As("root") }));
        Assert.Equal([new(5, "ann", 1), new(8, "ann", 0)], LeaseOwners.List(machine.View, As("ann"), []));
        Assert.Empty(LeaseOwners.List(machine.View, As("bob"), []));
    }

    [Fact]
    public void A_new_user_inherits_no_lease_of_a_deleted_one_with_its_name()
    {
        var machine = CreateWithAuth(("ann", Access.Write, Bytes.Range("a", "b")));
        machine.Run(new LeaseGrantCommand(5, 60) { Caller = As("ann") });

        AssertSucceeds(machine, new UserDeleteCommand("ann") { Caller = As("root") });
        AssertSucceeds(machine, new UserAddCommand("ann", null) { Caller = As("root") });

        var ann = new Caller("ann", machine.View.Auth.Revision);
        Assert.Empty(LeaseOwners.List(machine.View, ann, []));
        Assert.Matches("^deleted-user-", Assert.Single(LeaseOwners.List(machine.View, As("root"), [])).Owner);
    }

    [Fact]
    public void Tokens_are_removed_on_expiry_on_a_password_change_and_when_auth_is_disabled()
    {
        var machine = CreateWithAuth(("ann", Access.Read, Bytes.Range("a", "b")));
        var revision = machine.View.Auth.Revision;
        Assert.Equal(KvErrorCode.AuthOldRevision, ErrorOf(machine, new AuthenticateCommand("ann", 1, "t", 10)));
        Assert.Equal(KvErrorCode.AuthFailed, ErrorOf(machine, new AuthenticateCommand("nobody", revision, "t", 10)));
        foreach (var id in (string[])["t1", "t2"])
        {
            Assert.Equal(KvErrorCode.None, ErrorOf(machine, new AuthenticateCommand("ann", revision, id, 10)));
        }

        machine.Run(new AuthenticateCommand("root", revision, "r", 1000));
        machine.Tick(8);
        AssertSucceeds(machine, new TouchTokensCommand(["t1", "unknown"]));
        Assert.Equal(TimeSpan.FromSeconds(18), Token("t1")!.Deadline);
        machine.Tick(2);
        Assert.Null(Token("t2"));
        Assert.Null(machine.View.Auth.Token("t1", TimeSpan.FromSeconds(18)));
        AssertSucceeds(machine, new UserPasswordCommand("ann", "other"));
        Assert.Null(Token("t1"));
        Assert.NotNull(Token("r"));
        AssertSucceeds(machine, new AuthSwitchCommand(false));
        Assert.Null(Token("r"));
        Assert.Equal(
            KvErrorCode.AuthNotEnabled,
            ErrorOf(machine, new AuthenticateCommand("ann", machine.View.Auth.Revision, "t", 10))
        );

        AuthToken? Token(string id) => machine.View.Auth.Token(id, machine.View.LogTime);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void The_token_with_the_earliest_deadline_is_evicted_at_the_limit()
    {
        var auth = AuthState.Initial;
        foreach (
            var command in (AuthCommand[])
                [
                    new UserAddCommand("root", "h"),
                    new UserRoleCommand("root", "root", true),
                    new AuthSwitchCommand(true),
                ]
        )
        {
            Assert.Equal(KvErrorCode.None, command.Change(ref auth, default));
        }

        var state = new KvState(LeaseEndings.End) { Auth = auth };
        var maxTokens = state.Quota.CacheBytes / Costs.TokenBytes;
        for (var i = 0; i <= maxTokens; i++)
        {
            state.LogTime = TimeSpan.FromMilliseconds(i);
            Assert.IsType<DoneResult>(state.Run(new AuthenticateCommand("root", auth.Revision, $"t{i}", 300)));
        }

        auth = state.Auth;
        Assert.Equal(maxTokens, auth.Tokens.Count);
        Assert.Null(auth.Token("t0", default));
        Assert.NotNull(auth.Token("t1", default));
    }

    [Fact]
    public void A_password_change_does_not_affect_a_passwordless_user()
    {
        var machine = CreateWithAuth();
        AssertSucceeds(machine, new UserAddCommand("cn", null));
        AssertSucceeds(machine, new UserPasswordCommand("cn", "hash"));
        Assert.Null(machine.View.Auth.Users["cn"].PasswordHash);
        Assert.Equal(
            KvErrorCode.AuthFailed,
            ErrorOf(machine, new AuthenticateCommand("cn", machine.View.Auth.Revision, "t", 10))
        );
    }

    [Fact]
    public void A_second_grant_for_a_range_replaces_the_first()
    {
        var machine = CreateWithAuth(
            ("ann", Access.ReadWrite, Bytes.Range("a", "b")),
            ("ann", Access.ReadWrite, KeyRange.SingleKey(Bytes.Of("a")))
        );
        AssertSucceeds(machine, new RoleGrantCommand("ann", new Permission(Access.Read, Bytes.Range("a", "b"))));
        var permissions = machine.View.Auth.Roles["ann"].Permissions;
        Assert.Equal(
            [(Access.ReadWrite, true), (Access.Read, false)],
            permissions.Select(p => (p.Access, p.Range.IsSingle))
        );
        Assert.Equal(
            KvErrorCode.PermissionDenied,
            machine.View.Auth.Check(As("ann"), Access.Write, Bytes.Range("a", "b"))
        );
        AssertSucceeds(machine, new RoleRevokeCommand("ann", KeyRange.SingleKey(Bytes.Of("a"))));
        Assert.Equal(
            KvErrorCode.PermissionNotGranted,
            ErrorOf(
                machine,
                new RoleRevokeCommand("ann", new KeyRange(Bytes.Of("a"), ReadOnlyMemory<byte>.Empty)) { Caller = Root }
            )
        );
    }

    [Fact]
    public void Root_cannot_be_removed_while_auth_is_enabled()
    {
        var machine = CreateWithAuth();
        Assert.Equal(
            KvErrorCode.InvalidAuthManagement,
            ErrorOf(machine, new UserDeleteCommand("root") { Caller = Root })
        );
        Assert.Equal(
            KvErrorCode.InvalidAuthManagement,
            ErrorOf(machine, new RoleDeleteCommand("root") { Caller = Root })
        );
        Assert.Equal(
            KvErrorCode.InvalidAuthManagement,
            ErrorOf(machine, new UserRoleCommand("root", "root", false) { Caller = Root })
        );
    }

    private static readonly Gen<AuthCommand> AnyAuth = Gen.Select(
            Gen.Int[0, 12],
            Pick("root", "ann", "bob", "müller"),
            Pick("root", "r1", "r2"),
            Pick("a", "b"),
            Gen.Int[1, 3]
        )
        .Select(
            AuthCommand (kind, user, role, key, access) =>
                kind switch
                {
                    0 => new AuthSwitchCommand(user != "bob"),
                    1 => new UserAddCommand(user, key == "a" ? null : "h" + access),
                    2 => new UserDeleteCommand(user),
                    3 => new UserPasswordCommand(user, "p" + access),
                    4 or 5 => new UserRoleCommand(user, role, access != 1),
                    6 => new RoleAddCommand(role),
                    7 => new RoleDeleteCommand(role),
                    8 or 9 => new RoleGrantCommand(
                        role,
                        new Permission(
                            (Access)access,
                            new KeyRange(Bytes.Of(key), access == 1 ? null : Bytes.Of(access == 2 ? "" : "z"))
                        )
                    ),
                    10 => new RoleRevokeCommand(role, KeyRange.SingleKey(Bytes.Of(key))),
                    11 => new AuthenticateCommand(user, 1 + access, user + key + access, access),
                    _ => new TouchTokensCommand([user + key + access, "none"]),
                }
        );

    /// <summary>The codec, digest, checksum and snapshot cover the whole auth state after random changes.</summary>
    [Fact]
    public void Users_roles_and_tokens_round_trip_through_the_log_and_snapshots() =>
        AnyAuth
            .Array[1, 40]
            .Sample(
                commands =>
                {
                    var machine = new StateMachineHarness();
                    var twin = new StateMachineHarness();
                    AuthCommand[] beginning =
                    [
                        new UserAddCommand("root", "h"),
                        new UserRoleCommand("root", "root", true),
                        new AuthSwitchCommand(true),
                    ];
                    foreach (var command in beginning.Concat(commands))
                    {
                        var byNode = command with { Caller = Caller.Member };
                        var bytes = CommandCodec.Encode(1, 2, 3, byNode);
                        Assert.Equal(bytes, CommandCodec.Encode(1, 2, 3, CommandCodec.Decode(bytes).Command));
                        var mine = machine.Run(byNode);
                        var theirs = twin.Run(byNode);
                        Assert.Equal(Bytes.Hex(mine), Bytes.Hex(theirs));
                        machine.Time = machine.Time + TimeSpan.FromMilliseconds(300);
                        twin.Time = twin.Time + TimeSpan.FromMilliseconds(300);
                    }

                    Assert.Equal(machine.View.Checksum, twin.View.Checksum);
                    var snapshot = Bytes.Snapshot(machine.View);
                    var restored = Bytes.Restore(snapshot, 7).View;
                    Assert.Equal(snapshot, Bytes.Snapshot(restored));
                    Assert.Equal(Bytes.Digest(machine.View), Bytes.Digest(restored));
                    Assert.Equal(machine.View.Checksum, restored.Checksum);
                    Assert.Equal(machine.View.Auth.Enabled, restored.Auth.Enabled);
                    Assert.Equal(machine.View.Auth.Users.Keys, restored.Auth.Users.Keys);
                },
                iter: Profile.Cases(1_000),
                threads: 2
            );

    [Theory]
    [InlineData("user")]
    [InlineData("password")]
    [InlineData("role")]
    [InlineData("permission")]
    [InlineData("switch")]
    [InlineData("token")]
    public void A_difference_in_users_roles_or_tokens_shows_in_digest_and_checksum(string what)
    {
        var one = CreateWithAuth(("ann", Access.Read, Bytes.Range("a", "b")));
        var other = CreateWithAuth(("ann", Access.Read, Bytes.Range("a", "b")));
        Assert.Equal((Bytes.Digest(one.View), one.View.Checksum), (Bytes.Digest(other.View), other.View.Checksum));
        var revision = one.View.Auth.Revision;
        var (first, second) = what switch
        {
            "user" => ((AuthCommand)new UserAddCommand("x", "h"), (AuthCommand)new UserAddCommand("y", "h")),
            "password" => (new UserPasswordCommand("ann", "h"), new UserPasswordCommand("ann", "i")),
            "role" => (new UserRoleCommand("ann", "root", true), new RoleAddCommand("r")),
            "permission" => (Grant(Access.Read), Grant(Access.Write)),
            "switch" => (new AuthSwitchCommand(false), new RoleAddCommand("r")),
            _ => (new AuthenticateCommand("ann", revision, "t", 5), new AuthenticateCommand("ann", revision, "u", 5)),
        };
        AssertSucceeds(one, first);
        AssertSucceeds(other, second);
        Assert.NotEqual(Bytes.Digest(one.View), Bytes.Digest(other.View));
        Assert.NotEqual(one.View.Checksum, other.View.Checksum);

        static RoleGrantCommand Grant(Access access) =>
            new("ann", new Permission(access, KeyRange.SingleKey(Bytes.Of("q"))));
    }

    [Fact]
    public void A_restore_keeps_users_and_roles_but_drops_tokens()
    {
        var machine = CreateWithAuth(("ann", Access.Read, Bytes.Range("a", "b")));
        machine.Run(new AuthenticateCommand("ann", machine.View.Auth.Revision, "t", 500));
        using var reader = new KvSnapshotReader();
        reader.Add(Bytes.Snapshot(machine.View));
        var auth = reader.Complete(new RestoreOptions { RevisionBump = 10 }).View.Auth;
        Assert.Equal((true, machine.View.Auth.Revision), (auth.Enabled, auth.Revision));
        Assert.Equal(KvErrorCode.None, auth.Check(As("ann"), Access.Read, Bytes.Range("a", "b")));
        Assert.Null(auth.Token("t", TimeSpan.Zero));
    }

    [Fact]
    public void Every_truncation_of_a_command_with_a_caller_is_rejected()
    {
        var bytes = CommandCodec.Encode(
            1,
            2,
            3,
            new RoleGrantCommand("r", new Permission(Access.Read, Bytes.Range("a", "b"))) { Caller = As("ann") }
        );
        for (var length = 0; length < bytes.Length; length++)
        {
            Assert.Throws<FormatException>(() => CommandCodec.Decode(bytes.AsMemory(0, length)));
        }

        // An empty user name would look like the member itself.
        var forged = CommandCodec.Encode(1, 2, 3, new RoleAddCommand("r") { Caller = new Caller("x", 1) });
        var place = forged.AsSpan().IndexOf("\x01x"u8);
        Assert.Throws<FormatException>(() =>
            CommandCodec.Decode((byte[])[.. forged[..place], 0, .. forged[(place + 2)..]])
        );
    }
}
