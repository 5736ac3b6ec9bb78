using System.Diagnostics.Metrics;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Testing;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The table of requests, the log of slow ones and the audit log stay bounded whatever clients send.</summary>
public sealed class RequestMonitorTests : IDisposable, IAuditSink
{
    private static readonly Author Alice = new(ChangeSource.Etcd, "alice", "10.0.0.1");
    private static readonly RequestCounts One = RequestCounts.Of(bytes: 10, TimeSpan.FromSeconds(1));

    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly MeterListener _listener = new();
    private readonly InMemoryKvStore _store = new();
    private readonly FakeTimeProvider _time = new();
    private readonly FakeLogger<RequestMonitor> _log = new();
    private readonly List<string> _lines = [];
    private readonly AuditLog _audit;
    private bool _isDiskFull;
    private long _lost;

    public RequestMonitorTests()
    {
        var meters = _services.GetRequiredService<IMeterFactory>();
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter.Scope == meters)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<long>((_, lines, _, _) => _lost += lines);
        _listener.Start();
        _audit = new AuditLog(meters, _time, this);
    }

    [Theory]
    [InlineData("/registry/pods/default/web", "/registry/pods/")]
    [InlineData("app/color", "app/")]
    [InlineData("/leader", "/leader")]
    public void A_prefix_has_up_to_two_levels(string key, string prefix) =>
        Assert.Equal(prefix, RequestTable.PrefixOf(Encoding.UTF8.GetBytes(key)));

    [Fact]
    public void Ever_new_names_and_keys_neither_grow_the_table_nor_hide_a_request()
    {
        var table = new RequestTable(_time);
        for (var i = 0; i < 20_000; i++)
        {
            table.Add(Alice, $"{i}/", One);
            table.Add(new Author(ChangeSource.ZooKeeper, $"{i}", $"{i}"), $"{i}/", One);
        }

        var (_, rows) = table.Read();

        Assert.InRange(rows.Count, 1, (3 * RequestTable.RowsPerLevel) + 2);
        Assert.Equal(40_000, rows.Sum(row => row.Counts.Requests));
        Assert.Equal(20_000, rows.Where(row => row.Client == Alice).Sum(row => row.Counts.Requests));
    }

    [Fact]
    public void A_digest_credential_gives_a_name_only_if_that_is_no_secret()
    {
        var identity = new ClientIdentity(IPAddress.Loopback, null, null);

        identity.Authenticate(new Request.Auth("digest", "secret"));
        Assert.Equal("", identity.Name);
        identity.Authenticate(new Request.Auth("digest", "alice:secret"));
        Assert.Equal("digest:alice", identity.Name);
        identity.ForgetLogin();
        Assert.Equal("", identity.Name);
    }

    [Fact]
    public void A_request_counts_for_two_windows()
    {
        var table = new RequestTable(_time);
        table.Add(Alice, "a/", One);

        _time.Advance(RequestTable.Window);
        Assert.Equal((RequestTable.Window, 1), (table.Read().Duration, table.Read().Rows.Count));
        _time.Advance(RequestTable.Window);
        Assert.Empty(table.Read().Rows);
    }

    [Fact]
    public void Slow_requests_are_logged_with_their_caller_at_a_limited_rate()
    {
        var signIns = new SignInMonitor(_time, NullLogger<SignInMonitor>.Instance);
        var monitor = new RequestMonitor(_audit, signIns, Options.Create(new CommonOptions()), _time, _log);
        monitor.Record(Alice, "Range", "fast"u8, RequestCounts.Of(10, TimeSpan.FromMilliseconds(299)));
        monitor.Record(Alice, "Watch", "waits"u8, RequestCounts.Of(10, time: null));
        for (var i = 0; i < 100; i++)
        {
            monitor.Record(Alice, "Range", "a\"\n"u8, One);
            monitor.Record(Alice.As($"{i}"), "Range", "b"u8, One);
        }

        Assert.Equal(10, _log.Collector.Count);
        Assert.Equal(
            @"slow request ms=1000 api=etcd user=""alice"" address=10.0.0.1 operation=""Range"" "
                + @"key=""a\x22\x0a"" bytes=10",
            Assert.Single(_log.Lines(), line => line.Contains("alice", StringComparison.Ordinal))
        );
        _time.Advance(TimeSpan.FromSeconds(30));
        monitor.Record(Alice, "Range", "a"u8, One);
        Assert.Equal(11, _log.Collector.Count);
    }

    [Fact]
    public async Task A_stalled_audit_log_loses_refusals_first_and_changes_last()
    {
        using var writer = new AuditWriter(_store, _store, _audit, this, _time);
        writer.WriteNext();

        for (var i = 0; i < AuditLog.MaxQueuedLines; i++)
        {
            _audit.RecordRefusal(Alice, "Put", "k"u8, "permission denied");
        }

        _audit.RecordAdministration(Alice, "user add", "bob", isCertain: true);
        await PutAsync();
        while (writer.WriteNext()) { }

        Assert.Equal(AuditLog.MaxQueuedLines / 4, _lost);
        Assert.Equal([("admin", 1), ("change", 1), ("refused", AuditLog.MaxQueuedLines - (int)_lost)], CountEvents());
    }

    [Fact]
    public void A_membership_change_has_one_line_unless_it_precedes_the_start()
    {
        using var writer = new AuditWriter(_store, _store, _audit, this, _time);
        var change = new MemberChange(2, _time.GetUtcNow().ToUnixTimeMilliseconds(), Alice, "add", 0xAB, "http://a:1");
        _store.MemberChanges = [change with { Version = 1, UnixMs = change.UnixMs - 1 }, change];

        writer.WriteNext();
        writer.WriteNext();

        Assert.EndsWith(
            """
            "event":"member","user":"alice","address":"10.0.0.1","via":"etcd","operation":"add","member":"ab",
            """
                + """
                "peer_url":"http://a:1","version":2}
                """,
            Assert.Single(_lines),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Lines_that_a_full_disk_or_a_compaction_takes_are_counted()
    {
        using var writer = new AuditWriter(_store, _store, _audit, this, _time);
        writer.WriteNext();

        _isDiskFull = true;
        await PutAsync();
        writer.WriteNext();
        Assert.Equal(1, _lost);

        _isDiskFull = false;
        await PutAsync();
        await _store.ExecuteAsync(new CompactCommand(await PutAsync()), default);
        await PutAsync();
        writer.WriteNext();

        Assert.Equal(3, _lost);
        Assert.Equal([("change", 1), ("gap", 1)], CountEvents());
    }

    [Fact]
    public async Task A_write_that_its_own_compaction_overtakes_still_names_its_client()
    {
        using var writer = new AuditWriter(_store, _store, _audit, this, _time);
        writer.WriteNext();
        _audit.RecordWrite(Alice, await PutAsync());
        writer.WriteNext();

        var revision = await PutAsync();
        _audit.RecordWrite(Alice, revision);
        await _store.ExecuteAsync(new CompactCommand(revision), default);
        writer.WriteNext();

        Assert.Equal([("change", 1), ("gap", 1), ("write", 1)], CountEvents());
        Assert.Matches($"alice.*\"revision\":{revision}", _lines[^1]);
    }

    public void Dispose()
    {
        _listener.Dispose();
        _services.Dispose();
        _store.Dispose();
    }

    bool IAuditSink.TryWrite(string line)
    {
        _lines.AddRange(_isDiskFull ? [] : [line]);
        return !_isDiskFull;
    }

    private IEnumerable<(string, int)> CountEvents() =>
        _lines
            .CountBy(line => JsonElement.Parse(line).GetProperty("event").GetString()!)
            .Select(count => (count.Key, count.Value))
            .Order();

    private async Task<long> PutAsync()
    {
        var put = new WriteCommand(new PutOp("k"u8.ToArray(), "v"u8.ToArray())) { Origin = Alice };
        return (await _store.ExecuteAsync(put, default)).Revision;
    }
}
