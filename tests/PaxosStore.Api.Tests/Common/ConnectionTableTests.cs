using System.Net;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A full table of connections takes from anonymous callers first, and then from its largest user.</summary>
public sealed class ConnectionTableTests
{
    private const int Capacity = 80;

    private readonly ConnectionTable _table = new(Capacity);
    private readonly List<string> _closed = [];

    [Fact]
    public void Anonymous_callers_are_evicted_down_to_an_eighth_and_then_the_largest_user()
    {
        Connect(20, host: 1, user: null);
        Connect(60, host: 2, user: "large");

        Assert.Equal(15, Connect(15, host: 3, user: "small"));

        Assert.Equal([.. Enumerable.Repeat("host 1", 10), .. Enumerable.Repeat("large", 5)], _closed);
    }

    [Fact]
    public void Without_authentication_an_address_gets_its_part_and_evicts_none_of_its_own()
    {
        Assert.Equal(Capacity, Connect(100, host: 1, user: null, maySignIn: false));
        Assert.Empty(_closed);

        Assert.Equal(Capacity / 2, Connect(100, host: 2, user: null, maySignIn: false));
    }

    private int Connect(int count, byte host, string? user, bool maySignIn = true)
    {
        var admitted = 0;
        for (var i = 0; i < count; i++)
        {
            var remote = new IPEndPoint(new IPAddress([10, 0, 0, host]), i);
            var place = _table.TryAdd(remote, () => _closed.Add(user ?? $"host {host}"), maySignIn);
            admitted += place is null ? 0 : 1;
            if (user is not null)
            {
                place?.SignIn(user);
            }
        }

        return admitted;
    }
}
