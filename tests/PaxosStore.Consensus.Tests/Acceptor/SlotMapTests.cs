namespace PaxosStore.Consensus.Tests;

public class SlotMapTests
{
    /// <summary>
    /// Compares the log with a dictionary: random votes at random distances, truncated at random places.
    /// </summary>
    [Fact]
    public void The_log_matches_a_dictionary_above_the_truncation_point()
    {
        for (ulong seed = 0; seed < 200; seed++)
        {
            Compare(new SplitMix(seed));
        }
    }

    private static void Compare(SplitMix random)
    {
        var log = new SlotMap<(Ballot, Value)>();
        var model = new SortedDictionary<long, (Ballot, Value)>();
        var cut = 0L;
        for (var step = 0; step < 60; step++)
        {
            if (random.Below(4) > 0)
            {
                var slot = cut + 1 + random.Below(12);
                var ballot = new Ballot(step, new MemberId(1));
                var value = new Value(new Ballot(step, default), TimeSpan.Zero, 0, []);
                log.Set(new Slot(slot), (ballot, value));
                model[slot] = (ballot, value);
            }
            else
            {
                // The position may be below an earlier truncation or beyond the end of the log.
                var through = Math.Max(0, cut - 2 + random.Below(14));
                log.DropThrough(new Slot(through));
                cut = Math.Max(cut, through);
                foreach (var gone in model.Keys.Where(s => s <= cut).ToArray())
                {
                    model.Remove(gone);
                }
            }

            Assert.Equal(new Slot(cut + 1), log.First);
            Assert.Equal(new Slot(model.Count == 0 ? cut : model.Keys.Max()), log.Last);
            foreach (var last in new[] { cut + 3, long.MaxValue })
            {
                var range = log.GetRange(new Slot(cut + 2), new Slot(last)).Select(entry => entry.Slot.Number);
                Assert.Equal(model.Keys.Where(slot => slot >= cut + 2 && slot <= last), range);
            }

            for (var slot = Math.Max(0, cut - 2); slot <= cut + 16; slot++)
            {
                var there = log.TryGet(new Slot(slot), out var vote);
                Assert.Equal(model.ContainsKey(slot), there);
                if (there)
                {
                    Assert.Equal(model[slot], vote);
                }
            }
        }
    }
}
