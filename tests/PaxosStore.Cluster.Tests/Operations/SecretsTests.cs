using System.Text.Json;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Whoever takes a copy of all secrets leaves a trace, and no secret leaves one.</summary>
[Trait("Suite", "Long")]
public sealed class SecretsTests : IDisposable
{
    private const string Token = "11111111-1111-4111-8111-111111111111";

    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("paxosstore-secrets-");

    [Fact]
    public Task Backups_are_in_the_audit_log_and_no_log_holds_a_token()
    {
        var path = Path.Combine(_files.FullName, "audit.log");
        return AllApisCluster.RunAsync(1, ["--log-level=trace", $"--audit-log={path}"], async member =>
        {
            await member.Consul.GetByteArrayAsync($"snapshot?token={Token}");
            using var call = member.Cluster.Clients[0].Maintenance.Snapshot(new());
            Assert.NotEmpty(await call.ResponseStream.ReadAllAsync().ToListAsync());

            string[] backups = [];
            await Poll.UntilAsync("both backups are in the audit log", async () =>
            {
                var lines = await File.ReadAllLinesAsync(path);
                backups = Array.FindAll(lines, line => line.Contains("snapshot save", StringComparison.Ordinal));
                return backups.Length == 2;
            });
            await member.Process.StopAsync(AllApisCluster.Timeout);

            Assert.Equal(
                ["consul", "etcd"],
                backups.Select(line => JsonElement.Parse(line).GetProperty("via").GetString())
            );
            Assert.DoesNotContain(Token, await File.ReadAllTextAsync(path), StringComparison.Ordinal);
            Assert.DoesNotContain(Token, member.Process.LogSinceStart, StringComparison.Ordinal);
        });
    }

    public void Dispose() => _files.Delete(recursive: true);
}
