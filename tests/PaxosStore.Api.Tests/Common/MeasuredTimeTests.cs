using System.Collections.Concurrent;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Measured time decides which requests wait in the fair queue, and every turn there ends.</summary>
public sealed class MeasuredTimeTests : IDisposable
{
    private static readonly Flow Lists = new("batch", "list");
    private static readonly TimeSpan Start = TimeSpan.FromHours(1);
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly TimeLedger _ledger = new();
    private readonly FairQueue _queue = new(cores: 2);
    private readonly TaskCompletionSource _end = new();

    public void Dispose() => _end.TrySetResult();

    [Fact]
    public void A_debt_slows_only_its_own_flow_and_ends_by_itself()
    {
        _ledger.Charge(Lists, TimeSpan.FromMinutes(5), Start);

        Assert.True(_ledger.IsSlow(Lists, Start + TimeSpan.FromSeconds(9)));
        Assert.False(_ledger.IsSlow(Lists, Start + TimeSpan.FromSeconds(10)));
        Assert.False(_ledger.IsSlow(Lists with { Operation = "renew" }, Start));
        Assert.False(_ledger.IsSlow(Lists with { Caller = "patroni" }, Start));
    }

    [Fact]
    public void Cheap_requests_repay_a_pause_of_the_process_but_no_overrun_and_earn_no_credit()
    {
        _ledger.Charge(Lists, TimeSpan.FromMilliseconds(50), Start);
        _ledger.Charge(Lists, -1_000 * TimeLedger.Allowance, Start);
        Assert.False(_ledger.IsSlow(Lists, Start));

        _ledger.Charge(Lists, TimeSpan.FromMilliseconds(21), Start);
        Assert.True(_ledger.IsSlow(Lists, Start));

        _ledger.ChargeOverrun(Lists, TimeSpan.FromMilliseconds(25), Start);
        _ledger.Charge(Lists, -1_000 * TimeLedger.Allowance, Start);
        Assert.True(_ledger.IsSlow(Lists, Start));
    }

    [Fact]
    public async Task Turns_that_never_end_leave_a_place_for_another_caller_and_a_client_that_leaves_loses_its_own()
    {
        await OccupyAsync(Lists);
        await OccupyAsync(Lists with { Operation = "scan" });
        using var leaves = new CancellationTokenSource();
        var third = _queue.WaitAsync(Lists with { Operation = "filter" }, leaves.Token);

        await _queue.WaitAsync(new Flow("patroni", "list"), CancellationToken.None).WaitAsync(Patience);

        Assert.False(third.IsCompleted);
        await leaves.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => third);
    }

    [Fact]
    public async Task A_new_caller_passes_the_backlog_of_one_that_has_had_its_time()
    {
        var order = new ConcurrentQueue<string>();
        var firstTurn = new TaskCompletionSource();
        await OccupyAsync(Lists, firstTurn.Task);
        foreach (var caller in (string[])["a", "b", "c"])
        {
            await OccupyAsync(new Flow(caller, "scan"));
        }

        Task[] turns = [RunAsync(Lists), RunAsync(Lists), RunAsync(new Flow("patroni", "list"))];
        firstTurn.SetResult();
        await Task.WhenAll(turns).WaitAsync(Patience);

        Assert.Equal(["patroni", "batch", "batch"], order);

        async Task RunAsync(Flow flow)
        {
            await _queue.WaitAsync(flow, CancellationToken.None).ConfigureAwait(false);
            order.Enqueue(flow.Caller);
        }
    }

    [Fact]
    public async Task An_endless_read_on_the_pool_is_replaced_there_shares_the_queue_and_stops_with_its_client()
    {
        using var member = new TestRequest();
        using var leaves = new CancellationTokenSource();
        var queued = new ConcurrentDictionary<string, bool>();

        // One caller has two places, so the third read runs only if the others pause.
        var scans = Array.ConvertAll(["a", "b", "c"], operation => Task.Run(() => ScanAsync(operation)));
        await Poll.UntilAsync("each read has had a turn", () => queued.Count == scans.Length);
        ThreadPool.GetMinThreads(out var threads, out _);
        await leaves.CancelAsync();

        Assert.True(threads > Environment.ProcessorCount);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(scans).WaitAsync(Patience));

        async Task ScanAsync(string operation)
        {
            using var request = member.Account.Connection.OpenRequest();
            await request.AdmitAsync(operation, leaves.Token);
            while (!_end.Task.IsCompleted)
            {
                request.Charge(allocatedBytes: 0, scannedBytes: 1);
                if (ThreadTurn.Current.Ticket is not null)
                {
                    queued.TryAdd(operation, true);
                }
            }
        }
    }

    [Theory]
    [InlineData(2_000, null, true)]
    [InlineData(100, "gzip", true)]
    [InlineData(100, null, false)]
    public async Task A_caller_whose_input_was_slow_to_decode_waits_before_the_next(
        int bytes,
        string? encoding,
        bool waits
    )
    {
        using var request = new TestRequest();
        var http = new DefaultHttpContext { Request = { Headers = { GrpcEncoding = encoding } } };
        var pipe = new Pipe();
        await pipe.Writer.WriteAsync(new byte[bytes]);
        using var body = new MeteredBody(pipe.Reader, http, request.Account);
        request.Account.Clock.ChargeOverrun(TimeSpan.FromSeconds(1), queued: null);

        var reading = body.ReadAsync().AsTask();

        Assert.Equal(waits, !reading.IsCompleted);
        Assert.Equal(bytes, (await reading.WaitAsync(Patience)).Buffer.Length);
    }

    /// <summary>Completes when a turn of a flow blocks a thread of the queue.</summary>
    private async Task OccupyAsync(Flow flow, Task? until = null)
    {
        var runs = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        // Without a request, a turn that finds the queue idle may continue on its own thread.
        while (!runs.Task.IsCompleted)
        {
            await Task.WhenAny(runs.Task, Task.Run(TryOccupyAsync)).WaitAsync(Patience);
        }

        async Task TryOccupyAsync()
        {
            await _queue.WaitAsync(flow, CancellationToken.None);
            if (Thread.CurrentThread.Name == FairQueue.ThreadName)
            {
                runs.SetResult();
                Block(until ?? _end.Task);
            }
        }

        static void Block(Task task) => task.Wait();
    }
}
