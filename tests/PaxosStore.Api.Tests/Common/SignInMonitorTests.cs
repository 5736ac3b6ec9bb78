using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Each test begins with a Patroni that has been working for a while.</summary>
public sealed class SignInMonitorTests
{
    private const string Host = "10.0.0.1";

    private readonly FakeTimeProvider _time = new();
    private readonly SignInMonitor _monitor;

    public SignInMonitorTests()
    {
        _monitor = new SignInMonitor(_time, NullLogger<SignInMonitor>.Instance);
        Work();
        _time.Advance(TimeSpan.FromSeconds(10));
        Work();
    }

    [Theory]
    [InlineData("patroni")]
    [InlineData("")]
    public void A_client_that_was_working_and_keeps_failing_is_named_until_it_works_again(string user)
    {
        Fail(user, Host, times: 2);
        Assert.Null(_monitor.FindLockouts());

        Fail(user, Host, times: 1);
        Assert.Equal($"the user patroni at {Host}", Assert.Single(_monitor.FindLockouts()!).Client!.Describe());

        Work();
        Assert.Null(_monitor.FindLockouts());
    }

    [Fact]
    public void A_scanner_or_a_guessed_password_from_elsewhere_is_no_lockout()
    {
        Fail("", "10.0.0.66", times: 100);
        Fail("patroni", "10.0.0.66", times: 100);

        Assert.Null(_monitor.FindLockouts());
    }

    [Fact]
    public void A_probe_that_always_fails_is_not_blamed_on_a_service_that_stops()
    {
        Fail("", Host, times: 3);
        Work();
        Fail("", Host, times: 10);

        Assert.Null(_monitor.FindLockouts());
    }

    [Fact]
    public void A_probe_is_not_blamed_on_a_single_command_from_its_host()
    {
        _time.Advance(TimeSpan.FromMinutes(2));
        Work();
        Fail("", Host, times: 10);

        Assert.Null(_monitor.FindLockouts());
    }

    [Fact]
    public void A_lockout_ends_a_minute_after_its_last_failure()
    {
        Fail("patroni", Host, times: 3);
        _time.Advance(TimeSpan.FromMinutes(1));

        Assert.Null(_monitor.FindLockouts());
    }

    [Fact]
    public void An_idle_stream_runs_until_a_minute_after_its_end_however_many_others_have_called()
    {
        var stream = Begin("");
        _time.Advance(TimeSpan.FromHours(2));
        for (var i = 0; i < 10_000; i++)
        {
            Begin($"user{i}").End();
        }

        Assert.True(RunsWithoutUser());
        stream.End();
        Begin("", stream);
        _time.Advance(TimeSpan.FromSeconds(59));
        Assert.True(RunsWithoutUser());
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(RunsWithoutUser());
    }

    [Fact]
    public void A_connection_that_signs_in_no_longer_counts_as_one_without_a_user()
    {
        Begin("jobs", Begin(""));

        Assert.False(RunsWithoutUser());
    }

    private void Work()
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        Begin("patroni").End();
    }

    private Presence Begin(string user, Presence? presence = null)
    {
        presence ??= new Presence();
        _monitor.RecordSuccess(new(user, Host, ClientApi.Etcd), usesCertificate: false, presence);
        return presence;
    }

    private bool RunsWithoutUser() => _monitor.ListActive().Any(client => client is { User: "", IsRunning: true });

    private void Fail(string user, string address, int times)
    {
        for (var i = 0; i < times; i++)
        {
            _time.Advance(TimeSpan.FromSeconds(3));
            _monitor.RecordFailure(user, address, SignInFailure.Password, "its password is wrong");
        }
    }
}
