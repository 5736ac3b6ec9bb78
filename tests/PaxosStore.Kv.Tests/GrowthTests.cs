using System.Runtime.CompilerServices;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Growth;
using Xunit.Abstractions;

namespace PaxosStore.Kv.Tests;

/// <summary>The heap is measured for the whole process, so no other test may run meanwhile.</summary>
[CollectionDefinition(nameof(MeasuredHeap), DisableParallelization = true)]
public sealed class MeasuredHeap;

/// <summary>
/// Searches for the most expensive input of every command, sends it at full size from many callers to an empty and to a
/// nearly full store, and compares the measured heap with the quota's charge. All of it runs in the heap of a member
/// with this quota, and ends with the expiry of whatever can expire.
/// </summary>
[Collection(nameof(MeasuredHeap))]
public sealed class GrowthTests(ITestOutputHelper output)
{
    private const int MiB = 1 << 20;
    private const int QuotaBytes = 32 * MiB;
    private const int RequestBytes = MiB;

    // The heap for which the quota is the largest state; see MemoryAccount.
    private const int HeapBytes = (64 * MiB) + (4 * QuotaBytes);
    private const int DecodedRequestBytes = 32 * RequestBytes;
    private const int Callers = 16;

    // The documented limit for this quota: a batch ends at 16 MiB, and its last command adds an eighth.
    private const int MaxBatchBytes = (16 * MiB) + (QuotaBytes / 8);

    // Garbage measures work. A batch has four shares, and the last command of each may use a whole work budget.
    private const long MaxAllocatedBytes = 4 * Costs.MaxCommandUnits * 512;

    // A lease's index and Consul's attributes add to each key.
    private const double HeapPerChargedByte = 1.5;

    // Tokens, remembered results and past changes have their own limits, outside the quota.
    private const int CacheBytes = 8 * MiB;

    // Each API's main write, whose input has the most forms and touches the most code.
    private static readonly string[] Main =
    [
        "WriteCommand/TxnOp",
        "ConsulTxnCommand",
        "CatalogRegisterCommand",
        "ZnodeWriteCommand/ZnodeCreate",
    ];

    public static TheoryData<string> MainCommands => [.. Main];

    public static TheoryData<string> OtherCommands => [.. GrowthPlan.All.Select(plan => plan.Name).Except(Main)];

    [Fact]
    public void Every_command_in_the_table_has_a_generator()
    {
        var view = new GrowthStore(quotaBytes: 0, callers: 1).View;

        Assert.All(GrowthPlan.All, plan =>
        {
            var command = new CommandBuilder(plan, () => view).BuildAttack(Scale.Small);
            Assert.IsType(plan.Command, CommandCodec.Decode(CommandBuilder.Encode(command)).Command);
        });
    }

    [Theory]
    [Trait("Suite", "Long")]
    [Trait("Shard", "Nightly")]
    [MemberData(nameof(OtherCommands))]
    public void No_other_command_grows_the_heap_beyond_its_charge(string name) =>
        The_heap_grows_no_more_than_the_quota_charges_and_allows(name);

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(MainCommands))]
    public void The_heap_grows_no_more_than_the_quota_charges_and_allows(string name)
    {
        var start = GrowthPlan.All.Single(plan => plan.Name == name);
        var amplification = GrowthSearch.Find(start, GrowthGoal.Amplification);

        Attack(amplification, Scale.Small.Characters, percentFull: 0);
        Attack(amplification, characters: RequestBytes / 3, percentFull: 85);
        Attack(GrowthSearch.Find(start, GrowthGoal.Work), Scale.Small.Characters, percentFull: 85);
        Attack(GrowthSearch.Find(start, GrowthGoal.Size), characters: RequestBytes / 3, percentFull: 0);
    }

    [Fact]
    public void The_heap_limit_stops_a_peak()
    {
        using var limit = new HeapLimit(HeapBytes);

        Assert.Throws<OutOfMemoryException>(() => new byte[2 * HeapBytes]);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1, 1_000)]
    [InlineData(1, 1)]
    [InlineData(600, 1)]
    public void A_session_that_has_filled_the_store_ends_within_the_heap(int aclEntries, int childrenPerParent)
    {
        using var limit = new HeapLimit(HeapBytes);
        var store = new GrowthStore(QuotaBytes, callers: 1);
        var session = ZnodeSession.Find(store.View, ZnodeSession.All(store.View).Single())!.Value;
        var acl = ZnodeAcl.Open.AddRange(
            Enumerable.Range(1, aclEntries - 1).Select(i => new AclEntry((ZnodeRights)(32 * i), new("x509", "=")))
        );
        for (var parent = 0; !store.View.HasAlarm(AlarmKind.NoSpace); parent++)
        {
            var children = Enumerable
                .Range(0, childrenPerParent)
                .Select(i => new ZnodeCreate($"/{parent}/{i}", null, ZnodeAcl.Open, CreateMode.Ephemeral));
            var create = new ZnodeCreate($"/{parent}", null, acl, CreateMode.Container);
            store.Run(new ZnodeWriteCommand(session, [], [create, .. children]));
        }

        store.ExpireAll();

        Assert.Equal(1, new ZnodeTree(store.View).Find("/")!.Stat.NumChildren);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_hundred_thousand_tokens_and_ten_thousand_users_fit_a_container_of_512_MB()
    {
        var empty = MeasureHeap();
        var store = new GrowthStore(new MemoryAccount { LimitBytes = 384 * MiB }.MaxStateBytes, callers: 1);
        var rules = Enumerable.Range(0, 100).Select(i => new AclRule(AclResource.Service, $"s{i}", false, Access.Read));
        var policy = new AclPolicy($"{Guid.NewGuid()}", "p", "", "", [.. rules]);
        Run(new AclPolicyCommand(policy, IsNew: true));
        for (var i = 0; i < 10_000; i++)
        {
            Run(new UserAddCommand($"host{i}", new string('h', 60)));
            Run(new UserRoleCommand($"host{i}", CommandBuilder.Shared, Grant: true));
        }

        var work = Enumerable.Range(0, 100_000).Select(_ => Run(CreateToken())).ToList();

        Assert.InRange(work[^1], 0, work[1]);
        Assert.InRange(Run(new AclPolicyCommand(policy with { Rules = policy.Rules[1..] }, IsNew: false)), 0, 20_000);
        store.Run(new CompactCommand(store.View.Revision));
        store.Settle();
        Assert.InRange(MeasureHeap() - empty, 0, store.View.Used.Bytes * 5 / 4);

        AclTokenCommand CreateToken() =>
            new(
                AclTokenMode.Create,
                [],
                new($"{Guid.NewGuid()}", $"{Guid.NewGuid():N}", "", [policy.Id], false, 1L << 40, 0)
            );

        long Run(KvCommand command)
        {
            var before = store.View.Work;
            Assert.IsType<DoneResult>(store.Run(command));
            return store.View.Work - before;
        }
    }

    private static long MeasureHeap() => GC.GetTotalMemory(forceFullCollection: true);

    /// <summary>Runs the fillers until the store is full enough. Plain keys take the rest.</summary>
    private static void Fill(GrowthStore store, CommandBuilder builder, GrowthPlan plan, int characters, long bytes)
    {
        var scales = Array.ConvertAll(plan.Fillers, filler => builder.Fit(filler, characters, RequestBytes));
        var maxWork = store.View.Work + (4 * Costs.MaxCommandUnits);
        for (
            var round = 0;
            round == 0 || (round < 200 && store.View.Charged.Bytes < bytes && store.View.Work < maxWork);
            round++
        )
        {
            foreach (var (filler, scale) in plan.Fillers.Zip(scales))
            {
                // A request that stores too much is refused, so the client sends shorter ones.
                var items = scale.Items;
                while (
                    store.Run(builder.BuildFiller(filler, scale with { Items = items }))
                        is RefusedResult { Code: KvErrorCode.TooCostly }
                    && items > 1
                )
                {
                    scales[Array.IndexOf(plan.Fillers, filler)] = scale with { Items = items /= 2 };
                }
            }
        }

        for (var i = 0; store.View.Charged.Bytes < bytes && !store.View.HasAlarm(AlarmKind.NoSpace); i++)
        {
            store.Run(new WriteCommand(new PutOp(Bytes.Of($"plain{i}"), new byte[MiB])));
        }
    }

    /// <summary>Sends a batch. It is not inlined, so that its commands are garbage when it returns.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (bool IsTooLarge, long AllocatedBytes) Send(
        GrowthStore store,
        CommandBuilder builder,
        Scale scale,
        int callers
    )
    {
        var batch = store.Encode([.. Enumerable.Range(0, callers).Select(_ => builder.BuildAttack(scale))]);
        var before = GC.GetAllocatedBytesForCurrentThread();
        var first = store.Apply(batch)[0].Result;
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        store.Run(new AlarmCommand(Raise: false, 0, AlarmKind.NoSpace));
        return (IsTooLarge(first), allocated);
    }

    private static bool IsTooLarge(KvResult result) =>
        result
            is RefusedResult { Code: KvErrorCode.TooCostly or KvErrorCode.NoSpace }
                or ZnodeWriteResult { Error: ZnodeError.BadArguments };

    private void Attack(GrowthPlan plan, int characters, int percentFull)
    {
        var empty = MeasureHeap();
        using var limit = new HeapLimit(HeapBytes);
        var store = new GrowthStore(QuotaBytes, Callers);
        var builder = new CommandBuilder(plan, () => store.View);
        Fill(store, builder, plan, characters, (long)QuotaBytes * percentFull / 100);
        var scale = builder.Fit(filler: null, characters, RequestBytes);
        var context = $"{plan} at {scale} in a store that is {percentFull} % full";

        // The largest request comes first. The callers then send the largest one that the store accepts.
        while (SendAndMeasure(callers: 1) && scale.Items > 1)
        {
            scale = scale with { Items = scale.Items / 2 };
        }

        // No leader puts so many large requests into one batch, so their decoded forms have room of their own.
        using (new HeapLimit(HeapBytes + (Callers * DecodedRequestBytes)))
        {
            SendAndMeasure(Callers);
        }

        store.Settle();
        var (heap, charged) = (MeasureHeap() - empty, store.View.Used.Bytes);
        output.WriteLine($"{context}: heap {heap >> 10} KiB, charged {charged >> 10} KiB");
        Assert.True(charged <= QuotaBytes * 5 / 4, $"{context}: the store holds {charged} bytes");
        Assert.True(
            heap <= (charged * HeapPerChargedByte) + CacheBytes,
            $"{context}: {heap} bytes are charged as {charged}"
        );

        store.ExpireAll();

        bool SendAndMeasure(int callers)
        {
            var before = MeasureHeap();
            var (isTooLarge, allocated) = Send(store, builder, scale, callers);
            var growth = MeasureHeap() - before;
            Assert.True(
                growth <= MaxBatchBytes * HeapPerChargedByte,
                $"{context}: {callers} callers added {growth} bytes"
            );
            Assert.True(allocated <= MaxAllocatedBytes, $"{context}: {callers} callers allocated {allocated} bytes");
            return isTooLarge;
        }
    }
}
