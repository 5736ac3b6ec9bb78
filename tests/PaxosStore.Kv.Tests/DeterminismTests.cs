using CliWrap;
using CliWrap.Buffered;
using PaxosStore.Kv.DigestProbe;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

public class DeterminismTests
{
    private const int Batches = 1500;

    /// <summary>
    /// Applies the same log in this process and in two others with different seeds for string hashes. All digests are
    /// equal.
    /// </summary>
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task The_same_log_gives_the_same_digests_in_every_process(int seed)
    {
        var here = new List<string>();
        var state = new KvStateMachine();
        foreach (var batch in LogScript.Generate((ulong)seed, Batches))
        {
            state.Apply(batch);
            if (batch.Slot % LogScript.DigestEvery == 0)
            {
                here.Add(Convert.ToHexString(state.View.ComputeDigest()));
            }
        }

        Assert.True(
            state.View.Revision > 1000 && state.View.CompactRevision > 0,
            "the log has too few writes or no compaction"
        );
        Assert.Equal(Batches / LogScript.DigestEvery, here.Distinct().Count());
        var others = await Task.WhenAll(RunProbe(seed), RunProbe(seed));
        Assert.All(others, other => Assert.Equal(here, other));
    }

    [Fact]
    public void Different_logs_give_different_digests()
    {
        var digests = new HashSet<string>();
        for (var seed = 1UL; seed <= 20; seed++)
        {
            var state = new KvStateMachine();
            foreach (var batch in LogScript.Generate(seed, 20))
            {
                state.Apply(batch);
            }

            Assert.True(digests.Add(Convert.ToHexString(state.View.ComputeDigest())));
        }
    }

    /// <summary>Each command changes one part of the state. All resulting digests must differ.</summary>
    [Fact]
    public void Every_part_of_the_state_is_in_the_digest()
    {
        KvCommand[] commands =
        [
            new WriteCommand(new PutOp(Bytes.Of("k"), Bytes.Of("w"))),
            new LeaseGrantCommand(8, 10),
            new LeaseKeepAliveCommand([1]),
            new LeaseRevokeCommand(1),
            new CompactCommand(2),
            new LeaseGrantCommand(8, 11),
            new PublishMemberCommand(1, "n", ["u"]),
            new PublishMemberCommand(1, "m", ["u"]),
            new AlarmCommand(true, 1, AlarmKind.NoSpace),
            new AlarmCommand(true, 2, AlarmKind.NoSpace),
            new AlarmCommand(true, 1, AlarmKind.Corrupt),
            new UserAddCommand("u", "h"),
            new UserAddCommand("u", "i"),
            new UserAddCommand("u", null),
            new RoleAddCommand("u"),
        ];
        var digests = new HashSet<string>();
        foreach (var command in commands)
        {
            var machine = new StateMachineHarness();
            machine.Run(new LeaseGrantCommand(1, 50));
            machine.Put("k", "v");
            machine.Tick(1);
            machine.Run(command);

            // Evict the cached result from the client session, because it would change the digest by itself.
            for (var i = 0; i < 12; i++)
            {
                machine.Run(new LeaseKeepAliveCommand([]));
            }

            Assert.True(digests.Add(Convert.ToHexString(machine.View.ComputeDigest())), command.ToString());
        }
    }

    private static async Task<List<string>> RunProbe(int seed)
    {
        var probe = Path.Combine(AppContext.BaseDirectory, "PaxosStore.Kv.DigestProbe.dll");
        var host =
            Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet" ? Environment.ProcessPath! : "dotnet";
        var result = await Cli.Wrap(host)
            .WithArguments(["exec", probe, $"{seed}", $"{Batches}"])
            .ExecuteBufferedAsync();
        return
        [
            .. result.StandardOutput.Split(
                '\n',
                StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries
            ),
        ];
    }
}
