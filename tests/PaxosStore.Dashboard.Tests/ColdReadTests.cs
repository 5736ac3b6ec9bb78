using System.Collections.Concurrent;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Dashboard.Access;
using PaxosStore.Dashboard.Trees;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests;

public class ColdReadTests
{
    [Fact]
    public async Task An_entry_and_an_undo_are_selected_once_and_get_their_values_from_the_disk_threads()
    {
        await using var host = await ApiHost.StartAsync();
        var key = "key"u8.ToArray();
        string[] values = [new('a', 300), new('b', 300)];
        foreach (var value in values)
        {
            await host.Store.ExecuteAsync(new WriteCommand(new PutOp(key, Encoding.UTF8.GetBytes(value))), default);
        }

        var threads = new ConcurrentQueue<string?>();
        host.Store.Values.IsCold = true;
        host.Store.Values.OnDiskRead = _ => threads.Enqueue(Thread.CurrentThread.Name);
        using var connection = new ConnectionAccount(
            host.Services.GetRequiredService<ClientAccounts>(),
            null,
            () => { }
        );
        var http = new DefaultHttpContext();
        http.Features.Set(connection.OpenRequest());
        var visitor = new Visitor(host.Services.GetRequiredService<Authenticator>(), http, null, null);
        var source = new KeySource(visitor, host.Services.GetRequiredService<IOptions<EtcdApiOptions>>());
        var state = await visitor.ReadAsync();
        var selections = 0;

        using var page = await visitor.LoadAsync(state, seen =>
        {
            selections++;
            return new Selection(source.Find(seen, key));
        });
        using var undo = await visitor.ComputeAsync(state, seen =>
        {
            selections++;
            return source.ReadHistory(seen)!.PlanUndo(new EntryFilter(KeySpace.User, key), seen.View.Revision);
        });

        Assert.Equal(2, selections);
        Assert.Equal([values[1], values[0]], page.Model.Entry!.Versions.Select(version => Text(version.Value)));
        Assert.Equal(values[0], Text(Assert.Single(undo.Model!.Differences).Target!.Content.Value!.Value));
        Assert.Equal(Enumerable.Repeat("disk reads", 4), threads);
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
