using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.Common;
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
    public void A_lockout_ends_a_minute_after_its_last_failure()
    {
        Fail("patroni", Host, times: 3);
        _time.Advance(TimeSpan.FromMinutes(1));

        Assert.Null(_monitor.FindLockouts());
    }

    private void Work()
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        _monitor.RecordSuccess(new("patroni", Host, ClientApi.Etcd), usesCertificate: false, TimeSpan.FromHours(1));
    }

    private void Fail(string user, string address, int times)
    {
        for (var i = 0; i < times; i++)
        {
            _time.Advance(TimeSpan.FromSeconds(3));
            _monitor.RecordFailure(user, address, SignInFailure.Password, "its password is wrong");
        }
    }
}
