using CsCheck;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

public class ChecksumTests
{
    /// <summary>The incrementally updated checksum equals one computed from all live versions and leases.</summary>
    [Fact]
    public void The_incremental_checksum_matches_a_full_recomputation() =>
        Gens
            .AnyBatch.Array[0, 25]
            .Sample(
                batches =>
                {
                    var machine = new StateMachineHarness();
                    foreach (var (seconds, commands) in batches)
                    {
                        machine.Time += TimeSpan.FromSeconds(seconds);
                        machine.RunAll(commands);
                        var view = machine.View;
                        UInt128 sum = 0;
                        foreach (var head in KeyTree.Heads(view.Root))
                        {
                            sum += head.IsTombstone ? 0 : StateHash.Of(head);
                        }

                        foreach (var lease in view.Leases.Values)
                        {
                            sum += StateHash.Of(lease);
                        }

                        Assert.Equal(
                            StateHash.Of(sum, view.Revision, view.CompactRevision, view.LogTime.Ticks, view.DataBytes),
                            view.Checksum
                        );
                    }
                },
                iter: Profile.Cases(2_000),
                threads: 2
            );

    /// <summary>Applies each change to the same initial state. All resulting checksums must differ.</summary>
    [Fact]
    public void Any_change_to_a_live_key_or_lease_changes_the_checksum()
    {
        var seen = new HashSet<UInt128>();
        Action<StateMachineHarness>[] changes =
        [
            _ => { },
            m => m.Put("k", "v"),
            m => m.Put("k", "w"),
            m => m.Put("k", "v\0"),
            m => m.Put("kv", ""),
            m => m.Put("v", "k"),
            m => m.Put("k", "v", lease: 1),
            m => m.Put("k", "vvvvvvvvvvvvvvv"),
            m => m.Put("k", "vvvvvvvvvvvvvvvv"),
            m => m.Put("k", "vvvvvvvvvvvvvvvvv"),
            m => m.Delete("old"),
            m => m.Run(new LeaseGrantCommand(2, 10)),
            m => m.Run(new LeaseGrantCommand(2, 11)),
            m => m.Run(new LeaseGrantCommand(3, 10)),
            m => m.Run(new LeaseRevokeCommand(1)),
            m => m.Run(new CompactCommand(1)),
            m => m.Run(new LeaseKeepAliveCommand([1])),
        ];
        foreach (var change in changes)
        {
            var machine = new StateMachineHarness();
            machine.Run(new LeaseGrantCommand(1, 10));
            machine.Put("old", "v");
            machine.Tick(1);
            change(machine);
            Assert.True(seen.Add(machine.View.Checksum));
        }
    }

    [Fact]
    public void A_single_bit_changes_the_hash_at_every_length()
    {
        var seen = new HashSet<UInt128>();
        for (var length = 0; length <= 40; length++)
        {
            for (var bit = -1; bit < length * 8; bit++)
            {
                var value = new byte[length];
                if (bit >= 0)
                {
                    value[bit / 8] = (byte)(1 << (bit % 8));
                }

                Assert.True(seen.Add(StateHash.Of(new KeyVersion([0, 1], value, 2, isTombstone: false))));
                Assert.True(
                    seen.Add(StateHash.Of(new KeyVersion([0, 1, .. value], default, 2, isTombstone: false)))
                        || length == 0
                );
            }
        }
    }

    [Fact]
    public void HistoryBytes_counts_the_retained_versions()
    {
        var machine = new StateMachineHarness();
        Assert.Equal(0, machine.View.Held.Bytes);
        for (var i = 0; i < 2_000; i++)
        {
            machine.Put("hot", "12345");
            machine.Put("dead" + (i % 100), "");
            machine.Delete("dead" + (i % 100));
        }

        var versions =
            2_000 * (200L + 8) + 4_000 * 200L + Enumerable.Range(0, 2_000).Sum(i => 2L * ("dead" + (i % 100)).Length);
        Assert.Equal(versions, machine.View.Held.Bytes);
        machine.Put("hot", "54321");
        machine.Run(new CompactCommand(machine.View.Revision));
        for (var i = 0; i < 40; i++)
        {
            machine.Tick(0);
        }

        Assert.Equal(208, machine.View.Held.Bytes);
        Assert.Equal(machine.View.DataBytes, machine.View.Held.Bytes);
        Assert.Equal(208, Bytes.Restore(Bytes.Snapshot(machine.View)).View.Held.Bytes);
    }

    [Fact]
    public void The_history_hash_covers_all_readable_versions_and_ignores_trimming()
    {
        var one = new StateMachineHarness();
        var other = new StateMachineHarness();
        foreach (var machine in new[] { one, other })
        {
            for (var i = 0; i < 30; i++)
            {
                machine.Put("k" + (i % 4), "v" + i);
            }

            machine.Delete("k1");
            using var pin = machine == other ? machine.State.PinView() : null;
            machine.Run(new CompactCommand(10));
            for (var i = 0; i < 3; i++)
            {
                machine.Tick(0);
            }
        }

        Assert.True(other.View.Held.Bytes > one.View.Held.Bytes, "the pin did not delay trimming");
        var seen = new HashSet<uint>();
        for (var revision = 10L; revision <= 32; revision++)
        {
            var hash = one.View.HashKv(revision);
            Assert.Equal((10L, revision), (hash.CompactRevision, hash.HashRevision));
            Assert.Equal(hash, other.View.HashKv(revision));
            Assert.True(seen.Add(hash.Hash));
        }

        Assert.Equal(one.View.HashKv(32), one.View.HashKv(0));
        Assert.Equal((KvErrorCode.Compacted, 10L), ErrorOf(one, 9));
        Assert.Equal((KvErrorCode.FutureRevision, 0L), ErrorOf(one, 33));

        // Later changes do not affect the hash; compaction does.
        var before = one.View.HashKv(32);
        one.Put("k1", "later");
        Assert.Equal(before, one.View.HashKv(32));
        one.Run(new CompactCommand(11));
        Assert.NotEqual(before.Hash, one.View.HashKv(32).Hash);

        var changed = new StateMachineHarness();
        for (var i = 0; i < 30; i++)
        {
            changed.Put("k" + (i % 4), i == 12 ? "x12" : "v" + i);
        }

        changed.Delete("k1");
        changed.Run(new CompactCommand(10));
        Assert.NotEqual(before.Hash, changed.View.HashKv(32).Hash);
        Assert.Equal(other.View.HashKv(13).Hash, changed.View.HashKv(13).Hash);
    }

    /// <summary>
    /// Snapshots store the checksum, and members of different releases compare it, the history hash and digest.
    /// Changing any of them changes the format. The test state spans several hash blocks and has values of 0 to 69
    /// bytes.
    /// </summary>
    [Fact]
    public void Checksums_and_hashes_match_their_golden_values()
    {
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(1, 10));
        for (var i = 0; i < 2_000; i++)
        {
            machine.Put($"key{i % 900:D4}", new string('v', i % 70), lease: i % 3 == 0 ? 1 : 0);
        }

        machine.Delete("key0003");
        machine.Run(new CompactCommand(1_000));
        machine.Run(new UserAddCommand("ann", "hash"));
        string[] hashes =
        [
            $"{machine.View.Checksum:X32}",
            $"{machine.View.HashKv(0).Hash:X8}",
            Bytes.Digest(machine.View)[..32],
            $"{AuthHash.Compute("id", new AuthToken("ann", 300, TimeSpan.FromSeconds(7))):X32}",
            $"{AuthHash.Compute(machine.View.Auth.Users["ann"]):X32}",
        ];
        Assert.Equal(
            [
                "93A8A4B14D537866FA156F4596B38D58",
                "F377DA3C",
                "515389E90DA994E37662519B81391138",
                "1F2E1FBFA7603172730976F83055D1B5",
                "D0D74B272CBFCD0CBCCB93FBA72D1D0D",
            ],
            hashes
        );
    }

    [Fact]
    public void The_auth_hash_covers_every_field()
    {
        var seen = new HashSet<UInt128>();
        foreach (
            var (id, user, ttl, deadline) in new[]
            {
                ("a", "b", 1, 1),
                ("ab", "", 1, 1),
                ("x", "b", 1, 1),
                ("a", "x", 1, 1),
                ("a", "b", 2, 1),
                ("a", "b", 1, 2),
                ("a", "b\0", 1, 1),
            }
        )
        {
            Assert.True(seen.Add(AuthHash.Compute(id, new AuthToken(user, ttl, TimeSpan.FromTicks(deadline)))));
        }

        var ann = new AuthUser("ann", null, []);
        AuthUser[] users =
        [
            ann,
            ann with
            {
                Name = "bob",
            },
            ann with
            {
                PasswordHash = "",
            },
            ann with
            {
                Roles = ["r"],
            },
            ann with
            {
                AddedAt = 1,
            },
            ann with
            {
                ValidFrom = 1,
            },
            ann with
            {
                SecretHash = 1,
            },
        ];
        Assert.All(users, user => Assert.True(seen.Add(AuthHash.Compute(user))));
        Assert.True(seen.Add(AuthHash.Compute(new AuthRole("ann", []))));
        Assert.True(seen.Add(AuthHash.Compute(new AuthRole("ann", [new Permission(Access.Read, Bytes.AllKeys)]))));
    }

    private static (KvErrorCode, long) ErrorOf(StateMachineHarness machine, long revision)
    {
        var error = Assert.Throws<KvException>(() => machine.View.HashKv(revision));
        return (error.Code, error.CompactRevision);
    }
}
