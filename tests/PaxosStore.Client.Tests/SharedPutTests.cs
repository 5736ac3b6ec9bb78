using System.Collections.Concurrent;
using System.Diagnostics;

namespace PaxosStore.Client.Tests;

/// <summary>Concurrent puts of one client share a call. No caller may notice that.</summary>
[Collection(nameof(ExclusiveCollection))]
public class SharedPutTests
{
    private const int Puts = 100;

    [Fact]
    public async Task Each_put_has_its_own_result_or_error()
    {
        await using var server = await StartStoreAsync();
        using var client = new PaxosStoreClient(server.Endpoint);
        await Task.WhenAll(StartPuts(i => client.PutAsync($"k{i}", $"old{i}")));

        var puts = StartPuts(i =>
            client.PutAsync(new PutOperation($"k{i}", "new") { ReturnPrevious = true, LeaseId = i % 10 == 0 ? 7 : 0 })
        );

        foreach (var (i, put) in puts.Index())
        {
            if (i % 10 == 0)
            {
                await FailsAsync(StoreError.LeaseNotFound, put);
                Assert.Equal($"old{i}", await client.GetStringAsync($"k{i}"));
                continue;
            }

            var result = await put;
            Assert.Equal($"old{i}", result.Previous?.Value.ToString());
            Assert.Equal((await client.GetAsync($"k{i}"))!.ModRevision, result.Revision);
        }
    }

    [Fact]
    public async Task Puts_whose_reply_is_lost_are_applied_once()
    {
        await using var server = await StartStoreAsync();
        using var faulty = new FaultyClient(server.Endpoint);
        await faulty.Client.PutAsync("k", "first");
        faulty.LoseReplies();

        var puts = StartPuts(i => faulty.Client.PutAsync("k", $"{i}"));
        await UntilAsync(async () => (await server.Client.GetAsync("k"))!.Version > Puts / 2);
        faulty.Cut();
        faulty.Heal();

        Assert.Equal(Puts, (await Task.WhenAll(puts)).DistinctBy(put => put.Revision).Count());
        Assert.Equal(1 + Puts, (await server.Client.GetAsync("k"))!.Version);
    }

    [Fact]
    public async Task A_canceled_put_is_not_sent_again_with_the_others()
    {
        await using var server = await StartStoreAsync();
        using var faulty = new FaultyClient(server.Endpoint);
        using var lost = new CancellationTokenSource();
        await faulty.Client.PutAsync("registers", "");
        faulty.Cut();

        var puts = StartPuts(i => faulty.Client.PutAsync($"k{i}", "", i % 3 == 0 ? lost.Token : default));
        await lost.CancelAsync();
        foreach (var put in puts.Where((_, i) => i % 3 == 0))
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => put.WaitAsync(Limit));
        }

        faulty.Heal();
        await Task.WhenAll(puts.Where((_, i) => i % 3 != 0));

        var stored = await server.Client.ListAsync(KeyRange.Prefix("k")).Select(entry => $"{entry.Key}").ToListAsync();
        Assert.Equivalent(Enumerable.Range(0, Puts).Where(i => i % 3 != 0).Select(i => $"k{i}"), stored, strict: true);
    }

    [Fact]
    public async Task An_outage_fails_all_puts_of_a_call_together()
    {
        await using var server = await StartStoreAsync();
        using var faulty = new FaultyClient(
            new PaxosStoreClientOptions { Endpoints = [server.Endpoint], RequestTimeout = TimeSpan.FromSeconds(5) }
        );
        await faulty.Client.PutAsync("registers", "");
        faulty.Cut();

        var puts = StartPuts(i => faulty.Client.PutAsync($"k{i}", ""));
        var errors = await Task.WhenAll(puts.Select(put => Assert.ThrowsAsync<PaxosStoreException>(() => put)))
            .WaitAsync(Limit);

        Assert.All(errors, error => Assert.Equal(StoreError.Unavailable, error.Error));
        Assert.InRange(errors.Distinct().Count(), 2, Puts - 1);
    }

    [Fact]
    public async Task Each_put_has_one_span_below_that_of_its_caller()
    {
        await using var server = await StartStoreAsync();
        using var client = new PaxosStoreClient(server.Endpoint);
        await client.PutAsync("registers", "");
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == PaxosStoreClient.ActivitySourceName,
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);

        await Task.WhenAll(
            StartPuts(async i =>
            {
                using var caller = new Activity($"caller {i}").Start();
                return await client.PutAsync($"k{i}", "");
            })
        );

        Assert.Equal(Puts, spans.Count);
        Assert.Equal(Puts, spans.Select(span => span.Parent!.OperationName).Distinct().Count());
        Assert.All(spans, span =>
            Assert.Equal(("Put", "127.0.0.1"), (span.DisplayName, span.GetTagItem("server.address")))
        );
    }

    private static Task<PutResult>[] StartPuts(Func<int, Task<PutResult>> put) =>
        [.. Enumerable.Range(0, Puts).Select(put)];
}
