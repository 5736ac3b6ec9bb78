using PaxosStore.Kv;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests <c>paxosctl member replace</c> from each state that an interrupted run can leave.</summary>
public sealed class ReplaceTests : IAsyncLifetime
{
    private const string PeerUrl = "http://127.0.0.1:3380";

    private readonly string _clientUrl = $"http://127.0.0.1:{FreePorts.One()}";
    private ApiHost _api = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync();
        _api.Store.Members =
        [
            _api.Store.Members[0] with
            {
                ClientUrls = [_api.Endpoint],
            },
            new MemberInfo(0x33, "two", ["http://127.0.0.1:3381"], [], false),
            new MemberInfo(0x44, "lost", [PeerUrl], [_clientUrl], false) { IsUnreachable = true },
        ];
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task A_second_run_changes_nothing()
    {
        var first = (await Run.Async(_api, "member", "replace", "lost", "-w", "json")).AssertSuccess();
        var members = _api.Store.Members;
        Assert.Equal(["one", "two", ""], members.Select(member => member.Name));

        var second = (await Run.Async(_api, "member", "replace", "lost", "-w", "json")).AssertSuccess();

        Assert.Equal(members, _api.Store.Members);
        Assert.Equal(first.Json.GetProperty("id").GetString(), second.Json.GetProperty("id").GetString());
    }

    [Fact]
    public async Task The_printed_command_continues_a_run_that_ended_after_the_removal()
    {
        var first = (await Run.Async(_api, "member", "replace", "lost")).AssertSuccess();
        _api.Store.Members = [.. _api.Store.Members.Take(2)];

        (await Run.Async(_api, "member", "replace", "lost")).AssertFailure(Ctl.Failure, "member replace lost PEER-URL");
        var again = (await Run.Async(_api, first.Error.Split("paxosctl ")[1].Trim().Split(' '))).AssertSuccess();

        Assert.Equal([PeerUrl], _api.Store.Members[2].PeerUrls);
        Assert.Equal(first.Output.Split("\n\n")[1..], again.Output.Split("\n\n")[1..]);
    }

    [Theory]
    [InlineData("one is running", "one")]
    [InlineData("belongs to the member two", "lost", "http://127.0.0.1:3381")]
    [InlineData("no member is named typo", "typo")]
    public async Task A_refusal_changes_nothing(string message, params string[] arguments)
    {
        var members = _api.Store.Members;

        (await Run.Async(_api, ["member", "replace", .. arguments])).AssertFailure(Ctl.Failure, message);

        Assert.Equal(members, _api.Store.Members);
    }
}
