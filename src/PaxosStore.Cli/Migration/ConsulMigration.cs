using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Formats;
using static PaxosStore.Cli.Migration.ConsulContents;

namespace PaxosStore.Cli.Migration;

/// <summary>
/// Copies Consul's data through the HTTP API into a cluster that may be in use. It writes only the records that differ,
/// so a second run continues an interrupted one.
/// </summary>
internal sealed class ConsulMigration(CommandContext context, ConsulHttp consul, ConsulHttp cluster)
{
    // The cluster's index starts this far above Consul's, so that clients don't see it go backwards. Consul's index
    // keeps growing after the copy, with each change of a check, until its agents have stopped.
    private const long IndexMargin = 1_000_000;
    private const int KeysPerRequest = 64;
    private const int MaxBatchedKeyBytes = 4 << 10;
    private const int ParallelWrites = 8;

    private static readonly TimeSpan TimePerWrite = TimeSpan.FromMilliseconds(10);

    private static readonly Argument<string> From = Symbols.Operand("FROM", "The HTTP address of Consul.");
    private static readonly Argument<string> To = Symbols.Operand("TO", "The address of the cluster's Consul API.");
    private static readonly Option<string> Token = Symbols.Text(
        "--source-token",
        "TOKEN",
        "A management token of Consul (env PAXOSCTL_SOURCE_TOKEN)."
    );
    private static readonly Option<bool> NoAcls = Symbols.Switch("--no-acls", "Leave out policies, roles and tokens.");
    private static readonly Option<bool> Overwrite = Symbols.Switch(
        "--overwrite",
        "Replace the cluster's records that differ from Consul's."
    );

    private readonly CheckFiles _definitions = CheckFiles.Read(context);
    private bool _hasAcls;
    private bool _withAcls;
    private string? _minSessionTtl;

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "consul",
            "Copy Consul's keys, catalog, ACLs and prepared queries.",
            RunAsync,
            [
                From,
                To,
                Token,
                .. SourceOptions.Tls,
                CheckFiles.Directories,
                NoAcls,
                Overwrite,
                AccessChange.Allow,
                MigrationPlan.AllowDifferences,
                Confirmation.DryRun,
                Confirmation.Yes,
                .. CommonOptions.Connection,
            ],
            "Stop the programs that write to Consul first. Sessions and locks do not move. The command changes nothing "
                + "in Consul and deletes nothing in the cluster, so you can run it again. ACLs need a cluster with "
                + "authentication, and the certificate or the --user of root. The members at --endpoints then take a "
                + "backup."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        await context.Cluster.ReadCredentialsAsync();
        using var source = new ClusterAccess(context, isSource: true);
        var from = source.ParseEndpoints(From.Name, context.Get(From))[0];
        var to = context.Cluster.ParseEndpoints(To.Name, context.Get(To))[0];
        using var consul = new ConsulHttp(from, source, context.GetSetting(Token) ?? "", context.Cancellation);
        using var cluster = new ConsulHttp(to, context.Cluster, token: null, context.Cancellation);
        await new ConsulMigration(context, consul, cluster).RunAsync();
        return Ctl.Success;
    }

    private static ConsulRecord[] FindMissing(ConsulContents theirs, ConsulContents ours) =>
        [.. theirs.Records.Values.Where(record => !ours.Has(record))];

    private static string Name(ConsulRecord[] records) =>
        string.Join(", ", records.Take(3).Select(record => record.ToString()))
        + (records.Length > 3 ? $" and {records.Length - 3} more" : "");

    private static string Plural(ConsulKind kind) =>
        kind switch
        {
            ConsulKind.Policy => "policies",
            ConsulKind.Query => "prepared queries",
            _ => $"{ConsulRecord.Describe(kind)}s",
        };

    private static bool IsBatched(ConsulRecord record) =>
        record.Kind == ConsulKind.Key && record.Content.ToJsonString().Length <= MaxBatchedKeyBytes;

    /// <summary>Groups the keys in the order of their creation. A large one gets a request of its own.</summary>
    private static IEnumerable<ConsulRecord[]> BatchInOrder(IEnumerable<ConsulRecord> keys)
    {
        var batch = new List<ConsulRecord>();
        foreach (var key in keys.OrderBy(key => key.CreateIndex))
        {
            if (batch.Count == KeysPerRequest || (batch is [var first, ..] && !(IsBatched(first) && IsBatched(key))))
            {
                yield return [.. batch];
                batch.Clear();
            }

            batch.Add(key);
        }

        yield return [.. batch];
    }

    private async Task RunAsync()
    {
        await CheckServersAsync();
        var reading = Stopwatch.StartNew();
        var theirs = await ReadAsync(consul, _withAcls);
        var ours = await ReadAsync(cluster, _withAcls);
        ConsulRestrictions.RequireReadablePolicies(theirs);
        var missing = FindMissing(theirs, ours);
        var conflicts = Array.FindAll(missing, record => ours.Records.ContainsKey((record.Kind, record.Name)));
        if (conflicts.Length > 0 && !context.Get(Overwrite))
        {
            throw new CtlException(
                $"the cluster has other contents for {Name(conflicts)}: remove them, or add {Overwrite.Name}"
            );
        }

        _minSessionTtl = await ConsulSettings.FindShorterSessionTtlAsync(consul, cluster);
        var plan = await PlanAsync(theirs, missing, reading.Elapsed);
        await CompareAccessAsync(plan, theirs, ours);
        if (!await plan.ConfirmAsync(context, "The programs that write to Consul must be stopped."))
        {
            return;
        }

        var copying = Stopwatch.StartNew();
        FailUndefinedChecks(theirs);
        await BeginAsync();

        // An earlier run without their definitions has made these checks critical.
        var revived = theirs
            .AgentChecks.Where(check => _definitions.Find(check) is not null)
            .IntersectBy(ours.AgentChecks.Select(check => check.Name), check => check.Name);
        await context.Prompts.ShowProgressAsync($"writing to {cluster.Authority}", report =>
            WriteAsync([.. missing.Union(revived)], ours, report)
        );
        await DefineChecksAsync(theirs);
        await CompareAsync(theirs, ours);
        await MigrationPlan.RequestBackupsAsync(context);
        plan.Finish(
            context,
            $"copied {Units.Count(missing.Length, "record")}; all {theirs.Records.Count} are equal on both sides, "
                + "but for what the plan has named",
            copying.Elapsed
        );
    }

    private async Task CheckServersAsync()
    {
        var datacenter = await ReadDatacenterAsync(consul);
        if (await ReadDatacenterAsync(cluster) != datacenter)
        {
            throw new CtlException($"the datacenters differ: start the members with --consul-datacenter {datacenter}");
        }

        // Consul silently leaves out of its lists what a token may not read.
        var token = await ReadOwnTokenAsync();
        if (token is not null && !Items(token, "Policies").Any(policy => Text(policy, "ID") == ManagementPolicy))
        {
            throw new CtlException(
                $"Consul has ACLs: specify a token with the policy global-management in {Token.Name}"
            );
        }

        _hasAcls = token is not null;
        _withAcls = _hasAcls && !context.Get(NoAcls);
        if (_withAcls && await cluster.FindAsync("acl/policies") is null)
        {
            throw new CtlException(
                "Consul has ACLs, which the cluster takes only from its root user: run 'paxosctl auth enable' and "
                    + $"specify root's certificate or --user root, or add {NoAcls.Name}"
            );
        }

        static async Task<string> ReadDatacenterAsync(ConsulHttp server) =>
            await server.FindAsync("catalog/datacenters") is JsonArray and [{ } own, ..]
                ? (string)own!
                : throw new CtlException(
                    $"{server.Authority} does not serve Consul's HTTP API, whose port is usually 8500"
                );
    }

    private async Task<JsonNode?> ReadOwnTokenAsync()
    {
        try
        {
            return await consul.FindAsync("acl/token/self");
        }
        catch (CtlException e)
        {
            throw new CtlException($"{e.Message}: specify a management token with {Token.Name}");
        }
    }

    private async Task<MigrationPlan> PlanAsync(ConsulContents theirs, ConsulRecord[] missing, TimeSpan readTime)
    {
        var batched = missing.Count(IsBatched);
        var writes = missing.Length - batched + (batched / KeysPerRequest);
        var plan = new MigrationPlan { Pause = (3 * readTime) + (writes * TimePerWrite) };
        var counts = theirs.Records.Values.CountBy(record => record.Kind).OrderBy(kind => kind.Key).ToDictionary();
        plan.Migrates.AddRange(counts.Select(kind => $"{Plural(kind.Key)}: {kind.Value}"));
        if (_minSessionTtl is not null)
        {
            plan.Migrates.Add($"session_ttl_min: {_minSessionTtl}");
        }

        var locks = (await consul.ListAsync("kv/?recurse")).ToLookup(
            pair => Text(pair, "Session"),
            pair => Text(pair, "Key")
        );
        foreach (var holder in await consul.ListAsync("session/list"))
        {
            var keys = string.Join(", ", locks[Text(holder, "ID")].DefaultIfEmpty("no lock"));
            plan.Stays.Add(
                $"the session '{Text(holder, "Name")}' on {Text(holder, "Node")}, which holds {keys}: "
                    + "stop its program first"
            );
        }

        plan.Stays.AddRange(theirs.Omissions);
        var hasDefinition = theirs.AgentChecks.ToLookup(check => _definitions.Find(check) is not null);
        plan.Migrates.AddRange(
            hasDefinition[true].Select(check => $"the definition of the {check}, which runs from then on")
        );
        plan.Stays.AddRange(
            hasDefinition[false]
                .Select(check =>
                    $"the definition of the {check}, which only its agent knows: it is critical until an "
                    + $"agent or a program registers it again. {CheckFiles.Directories.Name} moves those that programs "
                    + "registered"
                )
        );
        plan.Stays.AddRange(
            from kind in theirs.LeftOut
            where kind.Value.Count > 0
            select $"these fields of {Plural(kind.Key)}: {string.Join(", ", kind.Value)}"
                + (kind.Key == ConsulKind.Key ? " (the order of creation stays)" : "")
        );
        plan.Stays.Add(_withAcls ? "default_policy" : "ACLs");
        plan.Stays.Add("events, intentions and configuration entries");
        await ConsulSettings.CompareAsync(consul, cluster, _withAcls, plan);
        return plan;
    }

    private async Task CompareAccessAsync(MigrationPlan plan, ConsulContents theirs, ConsulContents ours)
    {
        using var stranger = new ConsulHttp(cluster.Address, context.Cluster, token: "", context.Cancellation);
        plan.Dropped.AddRange(
            await CertificateRequirement.FindDroppedAsync(context, [consul.Address], [cluster.Address])
        );
        plan.Dropped.AddRange(
            await new ConsulRestrictions(context, consul, stranger).FindDroppedAsync(_hasAcls, theirs, ours)
        );
        if (!_hasAcls && await stranger.HasAclsAsync())
        {
            plan.Differences.Add(
                "Consul has no ACLs, and the cluster needs a token: give its programs tokens, or run 'paxosctl auth "
                    + "disable --api consul'"
            );
        }
    }

    /// <summary>Nobody runs a check without its definition, so a dead service would stay healthy for good.</summary>
    private void FailUndefinedChecks(ConsulContents theirs)
    {
        foreach (var check in theirs.AgentChecks.Where(check => _definitions.Find(check) is null))
        {
            check.Extra["Status"] = "critical";
            check.Extra["Output"] = "Migrated from Consul without its definition: register this check again";
        }
    }

    private async Task BeginAsync()
    {
        try
        {
            var index = consul.HighestIndex + IndexMargin;
            await cluster.PutAsync($"operator/migration?above={index}&session-ttl-min={_minSessionTtl}");
        }
        catch (CtlException e)
        {
            throw new CtlException(
                $"{e.Message}, so nothing was copied. TO must be PaxosStore. With users, it needs root's certificate "
                    + "or --user root"
            );
        }
    }

    private async Task WriteAsync(ConsulRecord[] records, ConsulContents ours, Action<string> report)
    {
        var done = 0;
        foreach (var kind in records.GroupBy(record => record.Kind).OrderBy(kind => kind.Key))
        {
            var areKeys = kind.Key == ConsulKind.Key;
            var parallel = new ParallelOptions
            {
                MaxDegreeOfParallelism = areKeys ? 1 : ParallelWrites,
                CancellationToken = context.Cancellation,
            };
            await Parallel.ForEachAsync(areKeys ? BatchInOrder(kind) : kind.Chunk(1), parallel, async (batch, _) =>
            {
                try
                {
                    await (areKeys ? WriteKeysAsync(batch) : WriteAsync(batch[0], ours));
                }
                catch (CtlException e)
                {
                    throw new CtlException(
                        $"can't copy {Name(batch)}: {e.Message}. Correct that, and run the command again"
                    );
                }

                report($"wrote {Interlocked.Add(ref done, batch.Length)} of {records.Length} records");
            });
        }
    }

    private async Task DefineChecksAsync(ConsulContents theirs)
    {
        foreach (var check in theirs.AgentChecks)
        {
            if (_definitions.Find(check) is not { } body)
            {
                continue;
            }

            try
            {
                await cluster.WriteAsync(
                    HttpMethod.Put,
                    $"operator/check?node={Uri.EscapeDataString(check.Owner)}",
                    body
                );
            }
            catch (CtlException e)
            {
                throw new CtlException(
                    $"can't copy the definition of the {check}: {e.Message}. Correct or remove its file in the copy of "
                        + "the agent's directory, and run the command again"
                );
            }
        }
    }

    private Task WriteKeysAsync(ConsulRecord[] keys) =>
        cluster.WriteAsync(
            HttpMethod.Put,
            "operator/keys",
            new JsonArray([.. keys.Select(key => key.Content.DeepClone())])
        );

    private Task WriteAsync(ConsulRecord record, ConsulContents ours)
    {
        var body = new JsonObject(
            record
                .Content.Concat(record.Extra)
                .Select(field => KeyValuePair.Create(field.Key, field.Value?.DeepClone()))
        );
        var existing = ours.Records.GetValueOrDefault((record.Kind, record.Name));
        return record.Kind switch
        {
            ConsulKind.Policy => cluster.WriteAsync(HttpMethod.Put, "acl/policy?keep-id", body),
            ConsulKind.Role => cluster.WriteAsync(HttpMethod.Put, "acl/role?keep-id", body),
            ConsulKind.AuthMethod => cluster.WriteAsync(HttpMethod.Put, "acl/auth-method?keep-id", body),
            ConsulKind.BindingRule => cluster.WriteAsync(HttpMethod.Put, "acl/binding-rule?keep-id", body),
            ConsulKind.Token when existing is null && record.Name != AnonymousAccessor => cluster.WriteAsync(
                HttpMethod.Put,
                "acl/token?keep-id",
                body
            ),
            ConsulKind.Token => cluster.WriteAsync(HttpMethod.Put, $"acl/token/{record.Name}", body),
            ConsulKind.Node => cluster.WriteAsync(HttpMethod.Put, "catalog/register", body),
            ConsulKind.Query => cluster.WriteAsync(HttpMethod.Post, "query?keep-id", body),
            _ => cluster.WriteAsync(
                HttpMethod.Put,
                "catalog/register",
                new JsonObject
                {
                    ["Node"] = record.Owner,
                    ["SkipNodeUpdate"] = true,
                    [record.Kind.ToString()] = body,
                }
            ),
        };
    }

    private async Task CompareAsync(ConsulContents copied, ConsulContents before)
    {
        var theirs = await ReadAsync(consul, _withAcls);
        if ((ConsulRecord[])[.. FindMissing(theirs, copied), .. FindMissing(copied, theirs)] is [_, ..] changed)
        {
            throw new CtlException(
                $"Consul changed during the copy, in {Name(changed)}: stop the programs that write, and run the "
                    + $"command again with {Overwrite.Name}. Delete from the cluster what they have deleted"
            );
        }

        // Verify that the keys were created in the same order as in Consul. A key that the cluster had before the copy
        // keeps its old CreateIndex, so it is left out.
        var ours = await ReadAsync(cluster, _withAcls);
        var created = theirs
            .Records.Where(record => record.Key.Kind == ConsulKind.Key && !before.Records.ContainsKey(record.Key))
            .Select(record => (Theirs: record.Value, Ours: ours.Records.GetValueOrDefault(record.Key)?.CreateIndex))
            .OrderBy(key => (key.Theirs.CreateIndex, key.Ours))
            .ToList();
        var misplaced = created
            .Zip(created.Skip(1))
            .Where(pair => pair.Item1.Ours >= pair.Item2.Ours)
            .Select(pair => pair.Item2.Theirs);
        var undefined = copied
            .AgentChecks.Where(check => _definitions.Find(check) is not null)
            .ExceptBy(ours.AgentChecks.Select(check => check.Name), check => check.Name);
        if ((ConsulRecord[])[.. FindMissing(theirs, ours), .. misplaced, .. undefined] is [_, ..] different)
        {
            throw new CtlException(
                $"the copy differs from Consul in {Name(different)}: does a program write to the cluster already?"
            );
        }
    }
}
