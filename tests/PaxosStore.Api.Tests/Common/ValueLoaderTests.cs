using System.Text;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A read selects, awaits its bytes, and then computes once.</summary>
public sealed class ValueLoaderTests
{
    private const int Length = 10_000;

    private readonly MemoryValues _files = new();

    [Theory]
    [InlineData(false, 2)]
    [InlineData(false, 100)]
    [InlineData(true, 2)]
    [InlineData(true, 100)]
    public async Task A_read_computes_once_on_complete_bytes(bool isCold, int count)
    {
        using var request = new TestRequest();
        var values = Store(count);
        int[] order = [0, .. Enumerable.Range(0, count).Reverse()];
        var read = new Read([.. order.Select(number => values[number])]);
        _files.IsCold = isCold;

        var seen = await request.Account.LoadAsync(read, default);

        Assert.Equal(order.Select(Value), seen);
        Assert.Equal(1, read.Computations);
    }

    [Fact]
    public async Task A_read_is_charged_but_does_not_compute_while_one_value_is_missing()
    {
        using var request = new TestRequest();
        using var scope = await request.Account.AdmitReadAsync(default);
        var read = new Read(Store(3));
        var (isWaiting, isRepaired) = (new TaskCompletionSource(), new TaskCompletionSource());
        _files.Damage(2);
        _files.OnRepair = _ =>
        {
            isWaiting.SetResult();
            return isRepaired.Task;
        };

        var loading = request.Account.LoadAsync(read, default);
        await isWaiting.Task.WaitAsync(TimeSpan.FromMinutes(2));

        Assert.Equal(0, read.Computations);
        Assert.InRange(request.Account.Connection.Bytes, 3 * Length, 4 * Length);
        _files.Damage(2);
        isRepaired.SetResult();
        Assert.Equal(Value(2), (await loading)[2]);
    }

    [Theory]
    [InlineData(false, KvOutcome.DidNotHappen)]
    [InlineData(true, KvOutcome.Unknown)]
    public async Task A_read_never_computes_if_a_value_is_lost(bool hasWritten, KvOutcome outcome)
    {
        using var request = new TestRequest();
        request.Account.Outcome = new WriteOutcome(hasWritten);
        var read = new Read(Store(3));
        _files.Damage(1);

        var error = await Assert.ThrowsAsync<KvException>(() => request.Account.LoadAsync(read, default).AsTask());

        Assert.Equal((KvErrorCode.ValueDamaged, outcome), (error.Code, error.Outcome));
        Assert.Equal(0, read.Computations);
    }

    [Fact]
    public async Task A_read_gets_no_value_that_it_has_not_selected()
    {
        using var request = new TestRequest();
        var read = new Read(Store(2), unselected: 1);

        await Assert.ThrowsAsync<InvalidOperationException>(() => request.Account.LoadAsync(read, default).AsTask());
    }

    private static string Value(int number) => $"{number}".PadRight(Length, 'x');

    private LargeValue[] Store(int count) =>
        [.. Enumerable.Range(0, count).Select(number => _files.Add(Encoding.ASCII.GetBytes(Value(number))))];

    /// <summary>Copies the bytes as they are at the time at which it computes.</summary>
    private sealed class Read(LargeValue[] used, int unselected = 0) : ILoadable<string[]>
    {
        public int Computations { get; private set; }

        public void FindLargeValues(ref List<LargeValue>? found) => (found ??= []).AddRange(used[unselected..]);

        public string[] Load(ILoadedValues values)
        {
            Computations++;
            return Array.ConvertAll(used, value => Encoding.ASCII.GetString(values.GetBytes(value).Span));
        }
    }
}
