namespace PaxosStore.Consensus.Tests;

public class LogClockTests
{
    private static readonly Ballot A = new(1, new MemberId(1));
    private static readonly Ballot B = new(1, new MemberId(2));
    private static readonly Ballot Gap = Ballot.None;

    /// <summary>Returns the log time after each value, in seconds.</summary>
    private static List<double> Times(LogClock clock, params (Ballot Ballot, int Reading)[] log)
    {
        var times = new List<double>();
        foreach (var (ballot, reading) in log)
        {
            clock = clock.After(new Value(ballot, TimeSpan.FromSeconds(reading), 0, []));
            times.Add(clock.Time.TotalSeconds);
        }

        return times;
    }

    [Fact]
    public void Log_time_is_the_sum_of_the_runs() =>
        Assert.Equal([0, 2, 5, 5, 5, 6], Times(default, (A, 0), (A, 2), (A, 5), (Gap, 0), (B, 0), (B, 1)));

    [Fact]
    public void A_deposed_leaders_values_add_no_time() =>
        Assert.Equal([0, 0, 0, 0], Times(default, (A, 0), (B, 0), (A, 7), (A, 9)));

    [Fact]
    public void A_filled_gap_ends_the_run() =>
        Assert.Equal([0, 1, 1, 1, 1], Times(default, (A, 0), (A, 1), (Gap, 0), (A, 7), (A, 9)));

    [Fact]
    public void A_value_of_a_lower_ballot_ends_the_run() =>
        Assert.Equal([0, 0, 0, 0], Times(default, (B, 0), (A, 3), (B, 7), (B, 9)));

    [Fact]
    public void Any_leader_continues_the_log_time_of_a_backup() =>
        Assert.Equal([100, 103], Times(new LogClock(TimeSpan.FromSeconds(100)), (A, 0), (A, 3)));
}
