using System.Security.Cryptography;
using System.Text;
using CliWrap;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>A run of <c>paxosctl restore</c> that succeeded, or left its outcome unknown.</summary>
internal sealed record RestoreCall(long Call, long Return, bool HasSucceeded, Backup Backup);

/// <summary>Saves a backup and restores it into the running cluster, with paxosctl.</summary>
internal static class RestoreFaults
{
    private const string UnknownOutcome = "either the old data or the new";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Saves a backup, and restores it after the fault's duration. A negative amount kills the target before the
    /// restore, and a positive one that many milliseconds into it. This may outlast the fault phase, because a restore
    /// requires a quorum.
    /// </summary>
    public static async Task RestoreAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var file = Path.Combine(context.Cluster.Directory, "backup.snapshot");
        var output = "";
        await Poll.UntilAsync("a backup is saved", TrySaveAsync, Timeout, () => output, RetryDelay);
        var backup = Read(await File.ReadAllBytesAsync(file, CancellationToken.None));
        await FaultContext.WaitAsync(fault, heal);

        var from = HistoryRecorder.Now;
        var kill = fault.Amount < 0 ? KillAsync() : null;
        try
        {
            await Poll.UntilAsync("the backup is restored", TryRestoreAsync, Timeout, () => output, RetryDelay);
        }
        finally
        {
            await (kill ?? Task.CompletedTask);
        }

        context.Mark("restore", "", from);

        // The backup may enable authentication.
        await AdminFaults.RenewTokenAsync(context, Timeout);

        async Task<bool> TrySaveAsync()
        {
            string[] arguments = ["snapshot", "save", file, .. Connection(context)];
            var result = await Programs.RunAsync(Target.ControlProgram(), arguments, timeout: Timeout);
            output = result.ToString();
            return result.ExitCode == 0;
        }

        // Only an attempt that certainly had no effect is repeated, so the data is replaced at most once.
        async Task<bool> TryRestoreAsync()
        {
            output = "";
            string[] arguments = ["restore", file, "--yes", "--no-save", .. Connection(context)];
            using var limit = new CancellationTokenSource(Timeout);
            var call = HistoryRecorder.Now;
            var result = await Programs
                .Wrap(Target.ControlProgram(), arguments)
                .WithStandardOutputPipe(PipeTarget.ToStream(Stream.Null))
                .WithStandardErrorPipe(PipeTarget.ToDelegate(ReadLine))
                .ExecuteAsync(limit.Token);
            if (!result.IsSuccess && !output.Contains(UnknownOutcome, StringComparison.Ordinal))
            {
                output += $"exit {result.ExitCode}";
                context.Counts.Add("restores without effect", 1);
                return false;
            }

            context.Restore = new RestoreCall(call, HistoryRecorder.Now, result.IsSuccess, backup);
            context.Counts.Add(result.IsSuccess ? "backup restored" : "restores of unknown outcome", 1);
            return true;
        }

        // The command compares the two states just before it sends the data.
        void ReadLine(string line)
        {
            output += $"{line}\n";
            if (fault.Amount > 0 && line.Contains("after the restore", StringComparison.Ordinal))
            {
                kill ??= KillAsync();
            }
        }

        async Task KillAsync()
        {
            await Task.Delay(Math.Max(0, fault.Amount), CancellationToken.None);
            await MemberFaults.KillAsync(context, fault, heal);
        }
    }

    private static string[] Connection(FaultContext context) =>
        [
            $"--endpoints={string.Join(',', context.Shuffle().Select(member => member.ClientUrl))}",
            $"--user=root:{AdminFaults.Password}",
            "--timeout=3",
        ];

    /// <summary>Reads the data that the file restores. The witness checker compares it with the history.</summary>
    private static Backup Read(byte[] file)
    {
        var reader = new KvBackupReader(
            (offset, into) => file.AsSpan((int)offset, into.Length).CopyTo(into),
            file.Length - SHA256.HashSizeInBytes
        );
        var view = reader.CreateImage(RestoreOptions.ForRunningCluster).View;
        var keys = view.Range(new RangeOp(KeyRange.Prefix(default)))
            .Kvs.ToLookup(
                kv => kv.Lease != 0,
                kv => new SeenEvent(kv.ModRevision, Text(kv.Key), Text(kv.Value), null, kv.CreateRevision, kv.Version)
            );
        var tree = new ZnodeTree(view);
        var znodes = tree.Children("/")
            .Select(name => $"/{Text(name)}")
            .ToDictionary(path => path, path => Text(tree.Find(path)!.Data.GetValueOrDefault()));
        return new Backup(reader.FindRevision(), [.. keys[false]], znodes) { Expiring = [.. keys[true]] };
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
