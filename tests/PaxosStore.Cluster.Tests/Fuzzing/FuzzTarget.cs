using System.Diagnostics;
using System.Net.Http.Headers;
using System.Text;
using System.Text.RegularExpressions;
using Etcdserverpb;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>The authentication phases of a fuzzing run, in order.</summary>
internal enum Access
{
    /// <summary>Authentication is off.</summary>
    Open,

    /// <summary>Authentication is on, and the attackers have no credentials.</summary>
    Anonymous,

    /// <summary>Authentication is on, and the attackers are root.</summary>
    Root,
}

/// <summary>The member under attack.</summary>
internal sealed partial record FuzzTarget(
    MemberProcess Member,
    int SecurePort,
    int ConsulPort,
    int DnsPort,
    int ZooKeeperPort
)
{
    public const string Password = "secret";
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(120);

    private string KeptDirectory => Member.DataDirectory + ".kept";

    public static AuthenticationHeaderValue BasicAuthentication { get; } =
        new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"root:{Password}")));

    public int Port => Member.Ports.Client;

    public Access Access { get; private set; }

    /// <summary>Gets the root token for the etcd API, or null until authentication is enabled.</summary>
    public string? RootToken { get; private set; }

    /// <summary>
    /// Returns the token that the fuzzer sends. AuthDisable gets no token, so that authentication stays enabled.
    /// </summary>
    public string? AttackerToken(MethodDescriptor? method = null) =>
        Access == Access.Root && method?.Name != "AuthDisable" ? RootToken : null;

    public MemberClient Connect() => new("honest", Member.ClientUrl, token: () => RootToken, connectTimeout: MaxWait);

    public HttpClient ConnectToConsul() =>
        new(new SocketsHttpHandler { AllowAutoRedirect = false })
        {
            BaseAddress = new Uri($"http://127.0.0.1:{ConsulPort}"),
        };

    /// <summary>Begins the next phase.</summary>
    public async Task EnterAsync(Access access)
    {
        Access = access;
        if (access != Access.Anonymous)
        {
            return;
        }

        using var client = Connect();
        await DisarmAsync(client);
        await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = Password });
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        RootToken = await client.CloseAllApisAsync(Password);
    }

    /// <summary>Forces a snapshot of the current state. Returns a slot that the snapshot includes.</summary>
    public async Task<ulong> SnapshotAsync()
    {
        using var client = Connect();
        await DisarmAsync(client);
        var slot = (await client.Maintenance.StatusAsync(new StatusRequest())).RaftAppliedIndex;

        // The failure branch never runs, so it fills the log without changing the state.
        var put = new PutRequest
        {
            Key = ByteString.CopyFromUtf8("pad"),
            Value = ByteString.CopyFrom(new byte[1 << 20]),
        };
        var padding = new TxnRequest { Failure = { new RequestOp { RequestPut = put } } };
        var stopwatch = Stopwatch.StartNew();

        // If the fuzzer's last request was a defragmentation, a snapshot of this very slot exists. It does not count:
        // the member has already deleted the log and the older snapshot, so nothing is left to compare it with.
        while (SnapshotSlot("written") <= slot)
        {
            Assert.True(stopwatch.Elapsed < MaxWait, $"the member wrote no snapshot after slot {slot}");
            KeepFiles("snapshots", "values");
            await client.Kv.TxnAsync(padding);
        }

        KeepFiles("snapshots", "values");
        return slot;
    }

    /// <summary>
    /// Restarts the member, and asserts that it loads a snapshot that includes the slot and that its hash is unchanged.
    /// While the member is down, asserts that the snapshot has the digest of the log that it replaces.
    /// </summary>
    public async Task<HashKVResponse> RestartAndCompareAsync(ulong slot)
    {
        // Maintenance.Hash also covers the slot and the members' sessions, which a restart changes.
        var before = await HashAsync(revision: 0);
        Member.Kill();
        KeepFiles("", "journal", "snapshots", "values");
        var snapshot = (long)SnapshotSlot("written");
        Assert.Equal(
            ComputeDigest(snapshot, maxSnapshot: snapshot - 1),
            ComputeDigest(snapshot, maxSnapshot: snapshot)
        );
        Directory.Delete(KeptDirectory, recursive: true);
        Member.Start();
        await Member.WaitReadyAsync(MaxWait);
        Assert.True(SnapshotSlot("loaded") >= slot, $"the member loaded no snapshot that includes slot {slot}");
        Assert.Equal(before.Hash, (await HashAsync(before.HashRevision)).Hash);
        return before;
    }

    /// <summary>
    /// A member deletes its previous snapshot, from which the log must be replayed, so the test copies it.
    /// </summary>
    private void KeepFiles(params string[] folders)
    {
        foreach (var folder in folders)
        {
            var source = new DirectoryInfo(Path.Combine(Member.DataDirectory, folder));
            var target = Directory.CreateDirectory(Path.Combine(KeptDirectory, folder));
            foreach (var file in source.Exists ? source.GetFiles() : [])
            {
                try
                {
                    file.CopyTo(Path.Combine(target.FullName, file.Name), overwrite: true);
                }
                catch (FileNotFoundException)
                {
                    // The running member has renamed or deleted it since the listing.
                }
            }
        }
    }

    private byte[] ComputeDigest(long slot, long maxSnapshot)
    {
        using var log = OfflineLog.Read(KeptDirectory, slot, maxSnapshot);
        var view = log.Replay(CancellationToken.None).View;
        Assert.Equal(slot, view.AppliedSlot);
        return view.ComputeDigest();
    }

    private async Task<HashKVResponse> HashAsync(long revision)
    {
        using var client = Connect();

        // The write ensures that all earlier commands are applied and that the revision is above any compaction by the
        // fuzzer.
        await client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("honest") });
        return await client.Maintenance.HashKVAsync(new HashKVRequest { Revision = revision });
    }

    private static async Task DisarmAsync(MemberClient client)
    {
        foreach (var alarm in (await client.Maintenance.AlarmAsync(new AlarmRequest())).Alarms)
        {
            await client.Maintenance.AlarmAsync(
                new AlarmRequest
                {
                    Action = AlarmRequest.Types.AlarmAction.Deactivate,
                    MemberID = alarm.MemberID,
                    Alarm = alarm.Alarm,
                }
            );
        }
    }

    private ulong SnapshotSlot(string verb) =>
        SnapshotLine()
            .Matches(Member.LogSinceStart)
            .Where(line => line.Groups[1].Value == verb)
            .Select(line => ulong.Parse(line.Groups[2].Value))
            .LastOrDefault();

    [GeneratedRegex(@"snapshot (written|loaded) slot=#?(\d+)")]
    private static partial Regex SnapshotLine();
}
