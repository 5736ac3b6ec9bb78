using System.Security.Cryptography;
using System.Text.Json;
using Google.Protobuf;
using PaxosStore.Formats.Age;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Real members upload their backups to a real S3 server.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class BucketTests : IDisposable
{
    private const string Value = "a-value-that-must-stay-secret";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly string _folder = Directory.CreateTempSubdirectory("paxosstore-bucket-").FullName;
    private readonly SeaweedFs _s3 = new();

    private string Key => Path.Combine(_folder, "backup.key");

    private string Bucket => $"s3://backups/prod?endpoint={_s3.Url}";

    public void Dispose()
    {
        _s3.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Three_members_upload_one_backup_in_each_interval_also_without_their_leader()
    {
        RequirePrograms();
        await _s3.StartAsync();
        await using var cluster = await StartAsync(3, _s3.Url, "--backup-interval=6s", "--backup-keep=2");
        await cluster.RunAsync(async () =>
        {
            await PutAsync(cluster, "secret", ByteString.CopyFromUtf8(Value));
            await WaitForUploadsAsync(cluster, 1);
            cluster.Members[await cluster.LeaderAsync(Timeout)].Kill();
            await WaitForUploadsAsync(cluster, GetUploads(cluster).Count + 1);
            await WaitForUploadsAsync(cluster, GetUploads(cluster).Count + 4);

            // If both survivors uploaded, four would span one interval. A slow upload may cause one duplicate.
            var times = GetUploads(cluster).Select(ParseTime).Order().ToList();
            Assert.InRange((times[^1] - times[^4]).TotalSeconds, 10, double.MaxValue);
            await Poll.UntilAsync("the oldest are deleted", async () => (await _s3.ListAsync("prod")).Length <= 3);

            await DenyDeletesAsync();
            await Poll.UntilAsync("a member may not delete", () => Count(cluster, "may not delete") > 0, Timeout);
            await WaitForUploadsAsync(cluster, GetUploads(cluster).Count + 1);
            Assert.Equal(0, Count(cluster, "upload of backups failed"));
        });

        var stored = Path.Combine(_folder, "stored");
        (await _s3.CallAsync($"/{(await _s3.ListAsync("prod"))[^1]}", "-o", stored)).EnsureSuccess();
        Assert.DoesNotContain(Value, await File.ReadAllTextAsync(stored), StringComparison.Ordinal);
        Assert.Contains(
            Value,
            (await Programs.RunAsync("age", ["-d", "-i", Key, stored])).EnsureSuccess(),
            StringComparison.Ordinal
        );
        await AssertRefusedAsync("access is denied .+; allow the credentials to read", "writer", Bucket);
        await AssertRefusedAsync("check the credentials", "stranger", Bucket);
        await AssertRefusedAsync("there is no such object", "admin", $"s3://backups/x.age?endpoint={_s3.Url}");
        await AssertRefusedAsync("has no backup before that time", "admin", Bucket, "--taken-before=1h");
    }

    [SkippableFact]
    public async Task A_follower_that_becomes_the_leader_uploads_the_missing_backup_at_once()
    {
        RequirePrograms();
        await _s3.StartAsync();
        await using var cluster = await StartAsync(3, _s3.Url);
        await cluster.RunAsync(async () =>
        {
            await WaitForUploadsAsync(cluster, 1);
            await EmptyBucketAsync();

            cluster.Members[await cluster.LeaderAsync(Timeout)].Kill();

            await Poll.UntilAsync("a new upload", async () => (await _s3.ListAsync("prod")).Length > 0, Timeout);
        });
    }

    [SkippableFact]
    public async Task A_deleted_upload_is_reported_and_replaced()
    {
        RequirePrograms();
        await _s3.StartAsync();
        await using var cluster = await StartAsync(1, _s3.Url, "--backup-interval=3s");
        await cluster.RunAsync(async () =>
        {
            await Poll.UntilAsync(
                "doctor misses the backup",
                async () =>
                {
                    await EmptyBucketAsync();
                    var doctor = await CtlAsync("admin", "doctor", "--endpoints", cluster.Members[0].ClientUrl);
                    return doctor.Output.Contains("the newest one has left the bucket", StringComparison.Ordinal)
                        && doctor.Output.Contains("the bucket has no backup", StringComparison.Ordinal);
                },
                Timeout
            );

            await Poll.UntilAsync("a new upload", async () => (await _s3.ListAsync("prod")).Length > 0, Timeout);
        });
    }

    [SkippableFact]
    public async Task A_backup_can_be_had_now_and_no_forged_object_counts_as_one()
    {
        RequirePrograms();
        await _s3.StartAsync();
        await using var cluster = await StartAsync(1, _s3.Url, "--backup-keep=3");
        await cluster.RunAsync(async () =>
        {
            await WaitForUploadsAsync(cluster, 1);
            var first = Assert.Single(await _s3.ListAsync("prod"));
            var replayed = Path.Combine(_folder, "replayed");
            (await _s3.CallAsync($"/{first}", "-o", replayed)).EnsureSuccess();

            await PutAsync(cluster, "key", ByteString.Empty);
            Assert.Contains(
                "revision 2 is in s3://backups/prod/",
                await RunAsync("snapshot", "take"),
                StringComparison.Ordinal
            );
            var second = Assert.Single((await _s3.ListAsync("prod")).Except([first]));

            // The forger gives the empty store the newest name, and varies a real name.
            string[] forged =
            [
                $"{Path.GetDirectoryName(first)}/29990101T000000.000Z-r{first.Split("Z-r")[1]}",
                first.Replace(".snapshot", ".0.snapshot", StringComparison.Ordinal),
            ];
            foreach (var key in forged)
            {
                (await _s3.CallAsync($"/{key}", "-T", replayed)).EnsureSuccess();
            }

            var status = await CtlAsync("admin", "snapshot", "status", Bucket, "--identity", Key, "-w", "json");
            Assert.Equal(2, JsonElement.Parse(status.EnsureSuccess()).GetProperty("revision").GetInt64());
            Assert.Contains("ignoring 1 object", status.Error, StringComparison.Ordinal);

            // Encryption to the right key proves nothing, because that key is public.
            var (clear, own) = (Path.Combine(_folder, "clear"), Path.Combine(_folder, "own.age"));
            var recipient = AgeIdentity.ParseFile(await File.ReadAllTextAsync(Key))[0].Recipient;
            await RunAsync("snapshot", "save", clear);
            (await Programs.RunAsync("age", ["-r", $"{recipient}", "-o", own, clear])).EnsureSuccess();
            (await _s3.CallAsync("/latest.snapshot.age", "-T", own)).EnsureSuccess();
            await AssertRefusedAsync("is not signed", "admin", $"s3://backups/latest.snapshot.age?endpoint={_s3.Url}");

            // A downloaded object is verified too.
            await AssertRefusedAsync("is not signed", "admin", own);
            (await CtlAsync("admin", "snapshot", "status", replayed, "--identity", Key)).EnsureSuccess();

            await RunAsync("user", "add", "root", "--no-password");
            await RunAsync("snapshot", "take");
            await RunAsync("auth", "enable", "--allow-lockout");
            await WaitForUploadsAsync(cluster, 4);
            Assert.Empty(forged.Append(second).Except(await _s3.ListAsync("prod")));

            (await _s3.CallAsync($"/{second}", "-T", replayed)).EnsureSuccess();
            await AssertRefusedAsync("has stored that content", "admin", $"s3://backups/{second}?endpoint={_s3.Url}");

            // A search in the past goes on behind an object that has only the name and the size of a backup.
            var newest = (await _s3.ListAsync("prod")).Except(forged).Max(StringComparer.Ordinal);
            var junk = Path.Combine(_folder, "junk");
            (await _s3.CallAsync($"/{newest}", "-o", junk)).EnsureSuccess();
            await File.WriteAllBytesAsync(junk, new byte[new FileInfo(junk).Length]);
            (await _s3.CallAsync($"/{newest}", "-T", junk)).EnsureSuccess();
            await AssertRefusedAsync("has stored that content", "admin", Bucket);
            var limit = $"--taken-before={DateTime.UtcNow.AddMinutes(1):s}Z";
            status = await CtlAsync("admin", "snapshot", "status", Bucket, "--identity", Key, limit, "-w", "json");
            Assert.Equal(1, JsonElement.Parse(status.EnsureSuccess()).GetProperty("users").GetInt32());
            Assert.Contains("skipping that object", status.Error, StringComparison.Ordinal);

            // An object with the name of a folder does not stand in for that folder's backups.
            (await _s3.CallAsync("/other", "-T", replayed)).EnsureSuccess();
            await AssertRefusedAsync("has no backup", "admin", $"s3://backups/other?endpoint={_s3.Url}");
        });

        async Task<string> RunAsync(params string[] arguments) =>
            (await CtlAsync("admin", [.. arguments, "--endpoints", cluster.Members[0].ClientUrl])).EnsureSuccess();
    }

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task A_bucket_that_fails_during_an_upload_gets_no_partial_backup_and_stops_no_write()
    {
        RequirePrograms();
        await _s3.StartAsync();
        using var link = new FaultyLink(_s3.Url);
        await using var cluster = await StartAsync(1, link.Url, "--backup-interval=3s");
        await cluster.RunAsync(async () =>
        {
            // The backup needs two parts.
            for (var i = 0; i < 7; i++)
            {
                await PutAsync(cluster, $"large{i}", ByteString.CopyFrom(RandomNumberGenerator.GetBytes(1 << 20)));
            }

            await WaitForSecondPartAsync(link);
            link.IsCut = true;
            var complete = await _s3.ListAsync("prod");
            await AssertGoesOnAsync(cluster, "the newest backup in the bucket is");
            Assert.Equal(complete, await _s3.ListAsync("prod"));

            link.IsCut = false;
            link.Reset();
            await WaitForUploadsAsync(cluster, GetUploads(cluster).Count + 1);
            await WaitForSecondPartAsync(link);
            _s3.Kill();
            await AssertGoesOnAsync(cluster, "member n1 can't upload backups: can't");

            link.BytesPerSecond = null;
            await _s3.StartAsync();
            await WaitForUploadsAsync(cluster, GetUploads(cluster).Count + 1);
            await RestoreAsync(cluster);
        });

        foreach (var backup in await ListAsync())
        {
            (await CtlAsync("admin", "snapshot", "status", backup, "--identity", Key)).EnsureSuccess();
        }

        await AssertRefusedAsync("from before and after a restore", "admin", Bucket);
    }

    private static void RequirePrograms()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no scheduled backups");
        Programs.Require(SeaweedFs.Program);
        Programs.Require("curl");
        Programs.Require("age");
    }

    private static Task<ProgramResult> CtlAsync(string user, params string[] arguments) =>
        Programs.RunAsync(Target.ControlProgram(), arguments, environment: SeaweedFs.GetCredentials(user));

    private static async Task PutAsync(TestCluster cluster, string key, ByteString value) =>
        await cluster
            .Clients[0]
            .Kv.PutAsync(
                new() { Key = ByteString.CopyFromUtf8(key), Value = value },
                deadline: MemberClient.Within(TimeSpan.FromSeconds(5))
            );

    private static IEnumerable<string> GetLines(TestCluster cluster, string text) =>
        cluster
            .Members.SelectMany(member => member.LogSinceStart.Split('\n'))
            .Where(line => line.Contains(text, StringComparison.Ordinal));

    private static int Count(TestCluster cluster, string text) => GetLines(cluster, text).Count();

    private static List<string> GetUploads(TestCluster cluster) => [.. GetLines(cluster, "backup uploaded")];

    private static DateTime ParseTime(string upload) =>
        DateTime.ParseExact(upload.Split("Z-r")[0][^19..^4], "yyyyMMdd'T'HHmmss", provider: null);

    private static Task WaitForUploadsAsync(TestCluster cluster, int count) =>
        Poll.UntilAsync($"{count} uploads", () => GetUploads(cluster).Count >= count, Timeout);

    /// <summary>Slows the link, and returns while it carries the second part of an upload.</summary>
    private static async Task WaitForSecondPartAsync(FaultyLink link)
    {
        link.BytesPerSecond = 4 << 20;
        var (idleAt, before) = (link.RelayedBytes, -1L);
        await Poll.UntilAsync(
            "the link is idle",
            () =>
            {
                (before, idleAt) = (idleAt, link.RelayedBytes);
                return before == idleAt;
            },
            Timeout,
            interval: TimeSpan.FromMilliseconds(200)
        );
        await Poll.UntilAsync("the second part", () => link.RelayedBytes - idleAt > 5_400_000, Timeout);
    }

    private static async Task AssertGoesOnAsync(TestCluster cluster, string problem)
    {
        var backups = Count(cluster, "backup written");
        await Poll.UntilAsync(
            $"doctor says '{problem}', and local backups go on",
            async () =>
            {
                await PutAsync(cluster, "meanwhile", ByteString.Empty);
                var doctor = await CtlAsync("admin", "doctor", "--endpoints", cluster.Members[0].ClientUrl);
                return doctor.Output.Contains($"PROBLEM  bucket        {problem}", StringComparison.Ordinal)
                    && Count(cluster, "backup written") > backups;
            },
            Timeout
        );
    }

    private async Task<TestCluster> StartAsync(int size, Uri endpoint, params string[] flags)
    {
        var recipient = (await CtlAsync("admin", "snapshot", "keygen", Key)).EnsureSuccess().Trim();
        string[] uploads =
        [
            $"--backup-dir={Path.Combine(_folder, "local")}",
            $"--backup-recipients={recipient}",
            $"--backup-signing-key-file={Path.ChangeExtension(Key, "signing.key")}",
            $"--backup-bucket=s3://backups/prod?endpoint={endpoint}",
        ];
        var credentials = SeaweedFs.GetCredentials("writer").Select(pair => $"{pair.Key}={pair.Value}");
        return await TestCluster.StartAsync(
            new ClusterPlan("bucket", size, [.. uploads, .. flags]) { Wrapper = _ => ["env", .. credentials] }
        );
    }

    private async Task RestoreAsync(TestCluster cluster)
    {
        string[] restore = ["restore", Bucket, "--identity", Key, "--yes", "--no-save"];
        (await CtlAsync("admin", [.. restore, "--endpoints", cluster.Members[0].ClientUrl])).EnsureSuccess();
        await Poll.UntilAsync(
            "the restored data has a folder of its own",
            async () => (await _s3.ListAsync("prod")).DistinctBy(Path.GetDirectoryName).Count() == 2,
            Timeout
        );
    }

    private async Task EmptyBucketAsync()
    {
        foreach (var key in await _s3.ListAsync("prod"))
        {
            (await _s3.CallAsync($"/{key}", "-X", "DELETE")).EnsureSuccess();
        }
    }

    private async Task DenyDeletesAsync()
    {
        const string Policy = """
            { "Version": "2012-10-17", "Statement": [
              { "Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject",
                "Resource": "arn:aws:s3:::backups/*" } ] }
            """;
        (await _s3.CallAsync("?policy=", "-X", "PUT", "--json", Policy)).EnsureSuccess();
    }

    private async Task<IEnumerable<string>> ListAsync() =>
        JsonElement
            .Parse((await CtlAsync("admin", "snapshot", "list", Bucket, "-w", "json")).EnsureSuccess())
            .EnumerateArray()
            .Select(backup => backup.GetProperty("address").GetString()!);

    private async Task AssertRefusedAsync(string pattern, string user, params string[] source)
    {
        var directory = Path.Combine(_folder, "restored");
        var run = await CtlAsync(
            user,
            ["offline", "restore", "--copy", .. source, "--identity", Key, "--data-dir", directory]
        );
        Assert.Matches(pattern, run.Error);
        Assert.False(Directory.Exists(directory));
    }
}
