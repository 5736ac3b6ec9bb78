using System.CommandLine;
using System.Diagnostics;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Migration;

/// <summary>
/// Copies a tree of znodes. It reads and validates the whole tree first, so a read failure leaves the destination
/// unchanged. A second run continues an interrupted one.
/// </summary>
internal sealed class ZooKeeperMigration(CommandContext context, string? digest)
{
    private static readonly Argument<string> From = Symbols.Operand("FROM", "The tree in ZooKeeper.");
    private static readonly Argument<string> To = Symbols.Operand("TO", "The tree in PaxosStore.");
    private static readonly Option<bool> Sasl = Symbols.Switch(
        "--sasl",
        "Authenticate --user with SASL DIGEST-MD5 instead of the digest scheme."
    );

    private readonly TreeAddress _from = TreeAddress.Parse(context, From);
    private readonly TreeAddress _to = TreeAddress.Parse(context, To);
    private readonly MigrationPlan _plan = new();

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "zookeeper",
            "Copy a tree of znodes from ZooKeeper.",
            RunAsync,
            [
                From,
                To,
                Sasl,
                ZooKeeperSource.SourceData,
                AccessChange.Allow,
                MigrationPlan.AllowDifferences,
                Confirmation.DryRun,
                Confirmation.Yes,
                .. CommonOptions.Connection,
            ],
            "FROM and TO are ZooKeeper addresses of the form [tls://]HOST:PORT[/PATH], such as zk1:2181/kafka. "
                + "Stop all writers first. The copy preserves data, ACLs, versions, zxids, times and sequence "
                + "numbers. It skips ephemeral znodes and /zookeeper, and never overwrites a znode. After an "
                + "interruption, run it again. --user is an identity for both servers. On FROM it needs the READ and "
                + "ADMIN permissions, which ZooKeeper's super user always has. The members at --endpoints then take a "
                + "backup."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        await context.Cluster.ReadCredentialsAsync();
        var digest = context.Cluster.Credentials is { } user ? $"{user.Name}:{user.Password}" : null;
        if (digest is null && context.Get(Sasl))
        {
            throw new UsageException("--sasl needs --user");
        }

        await new ZooKeeperMigration(context, digest).RunAsync();
        return Ctl.Success;
    }

    private async Task RunAsync()
    {
        var time = Stopwatch.StartNew();
        var source = new ZooKeeperSource(_from, _plan);
        await context.Prompts.ShowProgressAsync($"reading {_from}", async report =>
        {
            using var reader = await ConnectAsync(_from);
            await source.ReadAsync(reader, report);
        });
        if (context.Get(ZooKeeperSource.SourceData) is { } directories)
        {
            source.AddKinds(directories);
        }
        else
        {
            using var probe = await ConnectAsync(_from);
            await source.ReportLostKindsAsync(probe);
        }

        var temporaryAcl = new TemporaryAcl(isOpen: digest is null && context.GetSetting(CommonOptions.Cert) is null);
        using (var destination = await ConnectAsync(_to))
        {
            await new ZooKeeperCheck(source, _to, temporaryAcl, _plan).RunAsync(destination);
        }

        _plan.Dropped.AddRange(await new ZooKeeperRestrictions(context).FindDroppedAsync(_from.Server, _to.Server));

        // Writing takes up to three passes, and comparing reads both sides.
        var znodes = Units.Count(source.Nodes.Count, "znode");
        var size = Units.Size(source.Nodes.Sum(node => (long)node.Stat.DataLength));
        _plan.Pause = 5 * time.Elapsed;
        _plan.Migrates.Add($"{znodes} with {size}, and their ACLs, versions and zxids");
        _plan.Stays.AddRange(
            $"sessions and {Units.Count(source.Ephemerals, "ephemeral znode")}, which their clients must recreate",
            "the field pzxid, which grows; cversion and numChildren, where ephemeral children are left out"
        );
        await CompareSettingsAsync();
        if (!await _plan.ConfirmAsync(context, "The programs that write to this tree must be stopped."))
        {
            return;
        }

        time.Restart();
        using var client = await ConnectAsync(_to);
        var writer = new ZooKeeperWriter(source, _to, temporaryAcl);
        await context.Prompts.ShowProgressAsync($"writing {_to}", report =>
            writer.WriteAsync(client, () => ConnectAsync(_from), report)
        );
        await MigrationPlan.RequestBackupsAsync(context);
        _plan.Finish(context, $"copied {znodes} with {size} from {_from} to {_to}; both sides are equal", time.Elapsed);
    }

    /// <summary>ZooKeeper's command conf is usually disabled, so this asks both sides for extreme sessions.</summary>
    private async Task CompareSettingsAsync()
    {
        foreach (var (limit, timeoutMs) in ((string, int)[])[("min", 1), ("max", int.MaxValue)])
        {
            using var theirs = new ZooKeeperClient(context, _from.Server);
            using var ours = new ZooKeeperClient(context, _to.Server);
            await theirs.ConnectAsync(digest: null, useSasl: false, timeoutMs);
            await ours.ConnectAsync(digest: null, useSasl: false, timeoutMs);
            if (theirs.SessionTimeout != ours.SessionTimeout)
            {
                _plan.Differences.Add(
                    $"{limit}SessionTimeout is {GoSyntax.FormatDuration(theirs.SessionTimeout)} in ZooKeeper and "
                        + $"{GoSyntax.FormatDuration(ours.SessionTimeout)} here: set zookeeper-{limit}-session-timeout"
                );
            }
        }

        if (_to.Server.Scheme != _from.Server.Scheme && _to.Server.Scheme == Uri.UriSchemeHttps)
        {
            _plan.Differences.Add(
                "programs that connect without TLS need it, or a tcp:// port in zookeeper-listen-urls"
            );
        }

        _plan.Differences.Add(
            "ZooKeeper does not show jute.maxbuffer, its super user and its SASL users: compare those yourself"
        );
    }

    private async Task<ZooKeeperClient> ConnectAsync(TreeAddress address)
    {
        var client = new ZooKeeperClient(context, address.Server);
        try
        {
            await client.ConnectAsync(digest, context.Get(Sasl));
            return client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }
}
