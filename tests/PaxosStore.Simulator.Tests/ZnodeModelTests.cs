using PaxosStore.Consensus;
using PaxosStore.Kv.Znodes;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator.Tests;

public class ZnodeModelTests
{
    /// <summary>
    /// Simulated clients run for only seconds. This test keeps sending requests while containers expire.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public void Store_and_model_agree_over_hours_of_log_time_and_every_error_occurs()
    {
        var r = new SplitMix(1);
        var outcomes = new List<ZnodeError>();
        var swept = 0;
        for (var run = 0; run < 20; run++)
        {
            var bench = new ModelBench();
            for (var id = 0; id < 500; id++)
            {
                var kind = StepKind.ZnodeSequence;
                if (r.Below(3) != 0)
                {
                    kind = r.Below(10) == 0 ? StepKind.Compact : StepKind.ZnodeMulti;
                }

                var command = Requests.Command(
                    new Step(id, 0, 0, kind, 0, r.Below(1 << 16), r.Below(1 << 16)),
                    bench.View
                )!;
                var leaving = bench
                    .Checker.Model.Znodes.Nodes.Values.Where(n => n is { IsContainer: true, Stat.NumChildren: 0 })
                    .ToList();
                bench.Pass(TimeSpan.FromMilliseconds(r.Below(20) == 0 ? 30_000 : 100 * (r.Below(3) / 2)));
                if (bench.Apply(command) is ZnodeWriteResult result)
                {
                    outcomes.Add(result.Error);
                }

                swept += leaving.Count(n => n.Until <= bench.View.LogTime);
            }
        }

        Assert.Equal(
            [-114, -111, -110, -108, -103, -102, -101, -8, 0],
            outcomes.Select(e => (int)e).Distinct().Order()
        );
        Assert.InRange(outcomes.Count(e => e == ZnodeError.None), 1_500, int.MaxValue);
        Assert.InRange(swept, 20, int.MaxValue);
    }
}
