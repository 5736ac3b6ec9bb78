using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>A record of the model's catalog.</summary>
/// <param name="What">The registered data.</param>
/// <param name="CreateRevision">The creation revision.</param>
/// <param name="ModRevision">The revision of the last change.</param>
/// <param name="Until">The log time at which the record expires.</param>
internal sealed record ModelRow<T>(T What, long CreateRevision, long ModRevision, TimeSpan Until)
{
    private string? _text;

    /// <summary>Gets the serialized record, cached because the checker compares it repeatedly.</summary>
    public string Text => _text ??= ReplyText.Record(What!);

    public override string ToString() => ReplyText.Recorded(Text, CreateRevision, ModRevision);
}

/// <summary>A deadline and its action. Equal deadlines fire in ID order.</summary>
internal readonly record struct ModelTimer(TimeSpan Until, long Id, Action End);

/// <summary>
/// Models nodes, services, checks, sessions and lock delays according to Consul's documentation. Shares only the
/// command record types with the store.
/// </summary>
internal sealed class ModelCatalog(ModelKeys keys)
{
    /// <summary>The users of a run have rights to all of the catalog or to none of it.</summary>
    public static readonly KeyRange Everything = new(default, ReadOnlyMemory<byte>.Empty) { Space = KeySpace.Catalog };

    private static readonly TimeSpan Never = TimeSpan.MaxValue;

    private Tables _tables = new();
    private ModelDraft _draft = new(keys);
    private bool _changed;

    /// <summary>Log time.</summary>
    public TimeSpan Time { get; set; }

    /// <summary>
    /// IDs of the leases that the store has chosen for checks (<c>c</c>) and lock delays (<c>d</c>). They decide the
    /// order at equal deadlines.
    /// </summary>
    public Dictionary<string, long> ChosenIds { get; set; } = [];

    public IEnumerable<ModelRow<CatalogNode>> Nodes => _tables.Nodes.Values;

    public IEnumerable<ModelRow<CatalogService>> Services => _tables.Services.Values;

    public IEnumerable<ModelRow<CatalogCheck>> Checks => _tables.Checks.Values;

    public IEnumerable<ModelRow<CatalogSession>> Sessions => _tables.Sessions.Values;

    public IEnumerable<ModelRow<CatalogEvent>> Events => _tables.Events.Values;

    public IEnumerable<CatalogRunner> Runners =>
        _tables.Runners.Values.Select(r => new CatalogRunner(r.What, r.CreateRevision));

    public IEnumerable<ModelTimer> Timers =>
        Sessions
            .Select(s => new ModelTimer(s.Until, s.What.Id, () => Change(() => End(s.What))))
            .Concat(
                _tables.Checks.Select(c => new ModelTimer(c.Value.Until, ChosenIds.GetValueOrDefault("c" + c.Key), () =>
                    Change(() => Lapse(c.Value.What))
                ))
            )
            .Concat(
                _tables.Withheld.Select(w => new ModelTimer(w.Until, ChosenIds.GetValueOrDefault("d" + w.Keys[0]), () =>
                    Change(() => Release(w))
                ))
            )
            .Concat(
                _tables.Runners.Select(r => new ModelTimer(
                    r.Value.Until,
                    ChosenIds.GetValueOrDefault("r" + r.Key),
                    () => Change(() => Retire(r.Key))
                ))
            )
            .Where(t => t.Until < Never);

    // Locks.

    public bool HasSession(long id) => _tables.Sessions.ContainsKey(IdText(id));

    /// <summary>Returns the session that has locked a key, or 0.</summary>
    public long HolderOf(ModelKeyValue version) => HasSession(version.Lease) ? version.Lease : 0;

    public bool HasLockDelay(string key) => _tables.Withheld.Any(w => w.Keys.Contains(key));

    /// <summary>Returns a key as the Consul API shows it.</summary>
    public string Entry(ModelKeyValue v, bool withValue) =>
        ReplyText.Entry(
            v.Key,
            withValue ? v.Value : null,
            v.Flags,
            v.LockIndex,
            HolderOf(v),
            v.CreateRevision,
            v.ModRevision
        );

    // Commands.

    public string Run(IReadOnlyList<ConsulOp> ops, Caller? caller, ModelAuth auth)
    {
        var before = _tables;
        _draft = new ModelDraft(keys);
        _changed = false;
        var (reply, succeeds) = new ModelTxn(_draft, this, (access, range) =>
            auth.May(caller, access, range) == KvErrorCode.None
        ).Run(ops);
        if (succeeds)
        {
            keys.Take(_draft, _changed);
        }
        else
        {
            _tables = before;
        }

        return reply;
    }

    public string Run(CatalogCommand command, ModelAuth auth, Func<long> chosenId)
    {
        if (auth.May(command.Caller, Access.Write, Everything) != KvErrorCode.None && NeedsRights(command))
        {
            return ReplyText.Refused(KvErrorCode.PermissionDenied);
        }

        var before = _tables;
        _draft = new ModelDraft(keys);
        _changed = false;
        var (reply, refusal) = Change(command, chosenId);
        if (refusal == KvErrorCode.None)
        {
            keys.Take(_draft, _changed);
        }
        else
        {
            _tables = before;
        }

        return refusal == KvErrorCode.None ? reply : ReplyText.Refused(refusal);
    }

    private void Change(Action change)
    {
        _draft = new ModelDraft(keys);
        _changed = false;
        change();
        keys.Take(_draft, _changed);
    }

    private (string Reply, KvErrorCode Refusal) Change(CatalogCommand command, Func<long> chosenId)
    {
        switch (command)
        {
            case CatalogRegisterCommand c:
                return (ReplyText.Done, Register(c));
            case CatalogDeregisterCommand c:
                if (c.CheckId.Length > 0)
                {
                    RemoveCheck(Name(c.Node, c.CheckId));
                }
                else if (c.ServiceId.Length > 0)
                {
                    RemoveService(Name(c.Node, c.ServiceId));
                }
                else
                {
                    RemoveNode(Name(c.Node));
                }

                break;
            case CheckStatusCommand c:
                if (!_tables.Checks.TryGetValue(Name(c.Node, c.CheckId), out var known))
                {
                    return ("", KvErrorCode.CheckNotFound);
                }

                if (c.Definition == 0 || c.Definition == known.ModRevision)
                {
                    Put(known.What with { Status = c.Status, Output = c.Output });
                }

                break;
            case RunnerAliveCommand c:
                _tables = _tables with
                {
                    Runners = With(_tables.Runners, $"{(char)c.Member}".PadLeft(8, '\0'), c.Member, Time + c.Lifetime),
                };
                break;
            case ProbeCommand c:
                Probe(c);
                break;
            case SessionCreateCommand c:
                return Begin(c.Session, chosenId);
            case SessionRenewCommand c:
                if (!_tables.Sessions.TryGetValue(IdText(c.Id), out var session))
                {
                    return ("", KvErrorCode.SessionNotFound);
                }

                _tables = _tables with
                {
                    Sessions = _tables.Sessions.SetItem(
                        IdText(c.Id),
                        session with
                        {
                            Until = After(session.What.Lifetime),
                        }
                    ),
                };
                return (ReplyText.Session(session.What), KvErrorCode.None);
            case SessionDestroyCommand c:
                if (_tables.Sessions.TryGetValue(IdText(c.Id), out var crashable))
                {
                    End(crashable.What);
                }

                break;
            case FireEventCommand c:
                _tables = _tables with { Events = With(_tables.Events, IdText(_draft.Revision), c.Event, Never) };
                break;
            default:
                throw new InvalidOperationException($"the model does not support {command.GetType().Name}");
        }

        return (ReplyText.Done, KvErrorCode.None);
    }

    /// <summary>Returns whether a command requires permissions. A command that changes nothing does not.</summary>
    private bool NeedsRights(CatalogCommand command) =>
        command switch
        {
            CatalogRegisterCommand c => c.Service is not null
                || c.Checks.Any(NeedsRights)
                || !(
                    (c.KeepsNode && c.KeepsStatus && c.Checks.Length > 0)
                    || (
                        _tables.Nodes.TryGetValue(Name(c.Node.Name), out var node)
                        && (c.KeepsNode || node.Text == ReplyText.Record(c.Node))
                    )
                ),
            CatalogDeregisterCommand { CheckId.Length: > 0 } c => _tables.Checks.ContainsKey(Name(c.Node, c.CheckId)),
            CatalogDeregisterCommand { ServiceId.Length: > 0 } c => _tables.Services.ContainsKey(
                Name(c.Node, c.ServiceId)
            ),
            CheckStatusCommand c => _tables.Checks.ContainsKey(Name(c.Node, c.CheckId)),
            SessionRenewCommand c => HasSession(c.Id),
            SessionDestroyCommand c => HasSession(c.Id),
            _ => true,
        };

    private bool NeedsRights(CatalogCheck c) =>
        c.ServiceId.Length == 0
        || Name(c.Id) == Name("serfHealth")
        || _tables.Services.ContainsKey(Name(c.Node, c.ServiceId))
        || Row(c) is not null;

    // Operations of transactions.

    /// <summary>Runs an operation and appends its result, or returns its error.</summary>
    public ConsulError? Run(CatalogOp op, bool hasRights, List<string> entries)
    {
        var now = Row(op.Item);
        var puts = op.Verb <= ConsulVerb.Cas;
        var deletes = op.Verb >= ConsulVerb.Delete;
        var needsRights = puts
            ? op.Item is not CatalogCheck check || NeedsRights(check)
            : deletes && (op.Item is CatalogNode || now is not null);
        if (needsRights && !hasRights)
        {
            return ConsulError.PermissionDenied;
        }

        if (
            (op.Verb == ConsulVerb.Cas && op.Index != (now?.ModRevision ?? 0))
            || (op.Verb == ConsulVerb.DeleteCas && op.Index != now?.ModRevision)
        )
        {
            return ConsulError.StaleIndex;
        }

        switch (op.Item)
        {
            case CatalogNode n when deletes:
                RemoveNode(Name(n.Name));
                return null;
            case CatalogService s when deletes:
                RemoveService(Name(s.Node, s.Id));
                return null;
            case CatalogCheck c when deletes:
                RemoveCheck(Name(c.Node, c.Id));
                return null;
        }

        if (puts)
        {
            var service = op.Item as CatalogService;
            var given = op.Item as CatalogCheck;
            var node =
                op.Item as CatalogNode ?? _tables.Nodes.GetValueOrDefault(Name(service?.Node ?? given!.Node))?.What;
            if (node is null)
            {
                return ConsulError.NodeMissing;
            }

            if (Register(new(node, false, service, given is null ? [] : [given], false, false)) != KvErrorCode.None)
            {
                return ConsulError.ServiceMissing;
            }
        }

        if (Row(op.Item) is not { } row)
        {
            return ConsulError.KeyMissing;
        }

        if (hasRights)
        {
            entries.Add(row.Text);
        }

        return null;
    }

    private (string Text, long ModRevision)? Row(CatalogItem item) =>
        item switch
        {
            CatalogNode n when _tables.Nodes.TryGetValue(Name(n.Name), out var row) => (
                row.ToString(),
                row.ModRevision
            ),
            CatalogService s when _tables.Services.TryGetValue(Name(s.Node, s.Id), out var row) => (
                row.ToString(),
                row.ModRevision
            ),
            CatalogCheck c when _tables.Checks.TryGetValue(Name(c.Node, c.Id), out var row) => (
                row.ToString(),
                row.ModRevision
            ),
            _ => null,
        };

    // Servers that run checks.

    public ulong SuspectedBy(CatalogCheck check) => _tables.Suspicions.GetValueOrDefault(Name(check.Node, check.Id));

    private void Probe(ProbeCommand c)
    {
        var name = Name(c.Result.Node, c.Result.CheckId);
        if (
            !Runners.Contains(c.Runner)
            || !_tables.Checks.TryGetValue(name, out var check)
            || check.ModRevision != c.Result.Definition
        )
        {
            return;
        }

        var suspectedBy = c.Verdict switch
        {
            ProbeVerdict.Final => 0UL,
            ProbeVerdict.Suspected => c.Runner.Member,
            _ => SuspectedBy(check.What),
        };
        if (c.Verdict == ProbeVerdict.SecondOpinion && suspectedBy == 0)
        {
            return;
        }

        _changed |= suspectedBy != SuspectedBy(check.What);
        _tables = _tables with { Suspicions = _tables.Suspicions.SetItem(name, suspectedBy) };
        Put(check.What with { Status = c.Result.Status, Output = c.Result.Output });
    }

    private void Retire(string runner)
    {
        _tables = _tables with { Runners = _tables.Runners.Remove(runner) };
        _changed = true;
    }

    // Nodes and services.

    private KvErrorCode Register(CatalogRegisterCommand c)
    {
        if (!c.KeepsNode || !_tables.Nodes.ContainsKey(Name(c.Node.Name)))
        {
            _tables = _tables with { Nodes = With(_tables.Nodes, Name(c.Node.Name), c.Node, Never) };
        }

        if (c.Service is { } service)
        {
            _tables = _tables with
            {
                Services = With(_tables.Services, Name(service.Node, service.Id), service, Never),
            };
            foreach (var (name, check) in ChecksOf(service.Node, service.Id))
            {
                if (c.ReplacesChecks && !c.Checks.Any(other => Same(other.Id, check.What.Id)))
                {
                    RemoveCheck(name);
                }
                else
                {
                    _tables = _tables with
                    {
                        Checks = With(
                            _tables.Checks,
                            name,
                            check.What with
                            {
                                ServiceName = service.Name,
                            },
                            check.Until
                        ),
                    };
                }
            }
        }

        foreach (var check in c.Checks)
        {
            var of = _tables.Services.GetValueOrDefault(Name(check.Node, check.ServiceId));
            if (of is null && check.ServiceId.Length > 0)
            {
                return KvErrorCode.ServiceNotFound;
            }

            var known = c.KeepsStatus ? _tables.Checks.GetValueOrDefault(Name(check.Node, check.Id))?.What : null;
            Put(
                check with
                {
                    ServiceName = of?.What.Name ?? "",
                    Status = known?.Status ?? check.Status,
                    Output = known?.Output ?? check.Output,
                }
            );
        }

        return KvErrorCode.None;
    }

    private void RemoveNode(string node)
    {
        if (!_tables.Nodes.ContainsKey(node))
        {
            return;
        }

        _tables = _tables with { Nodes = _tables.Nodes.Remove(node) };
        _changed = true;
        foreach (var service in _tables.Services.Keys.Where(k => k.StartsWith(node, StringComparison.Ordinal)))
        {
            RemoveService(service);
        }

        foreach (var check in _tables.Checks.Keys.Where(k => k.StartsWith(node, StringComparison.Ordinal)))
        {
            RemoveCheck(check);
        }

        foreach (var session in Sessions.Where(s => Name(s.What.Node) == node).ToArray())
        {
            End(session.What);
        }
    }

    private void RemoveService(string name)
    {
        if (!_tables.Services.TryGetValue(name, out var service))
        {
            return;
        }

        foreach (var (check, _) in ChecksOf(service.What.Node, service.What.Id))
        {
            RemoveCheck(check);
        }

        _tables = _tables with { Services = _tables.Services.Remove(name) };
        _changed = true;
        RemoveUnusedNode(service.What.Node);
    }

    /// <summary>Removes an implicitly created node once it has no services, checks or sessions.</summary>
    private void RemoveUnusedNode(string node)
    {
        var isUsed =
            Services.Any(s => Same(s.What.Node, node))
            || Checks.Any(c => Same(c.What.Node, node))
            || Sessions.Any(s => Same(s.What.Node, node));
        if (!isUsed && _tables.Nodes.GetValueOrDefault(Name(node)) is { What.IsImplied: true })
        {
            RemoveNode(Name(node));
        }
    }

    // Checks.

    private (string Name, ModelRow<CatalogCheck> Check)[] ChecksOf(string node, string service) =>
        [
            .. _tables
                .Checks.Where(c => Same(c.Value.What.Node, node) && Same(c.Value.What.ServiceId, service))
                .Select(c => (c.Key, c.Value)),
        ];

    /// <summary>Stores a check update from a client or a probe.</summary>
    private void Put(CatalogCheck check)
    {
        var before = _tables.Checks.GetValueOrDefault(Name(check.Node, check.Id));
        var staysCritical = before?.What.Status == CheckStatus.Critical && check.Status == CheckStatus.Critical;
        var until = staysCritical && Limit(before!.What) == Limit(check) ? before.Until : After(Limit(check));
        _tables = _tables with { Checks = With(_tables.Checks, Name(check.Node, check.Id), check, until) };
        if (check.Status == CheckStatus.Critical && !staysCritical)
        {
            EndBound(check.Node, check.Id);
        }
    }

    /// <summary>
    /// Returns how long a check may keep its status, or zero for no limit. Critical checks deregister services, but
    /// never nodes.
    /// </summary>
    private static TimeSpan Limit(CatalogCheck check) =>
        check.Status switch
        {
            CheckStatus.Critical => check.ServiceId.Length > 0 ? check.DeregisterAfter : TimeSpan.Zero,
            _ => check.Ttl,
        };

    private void Lapse(CatalogCheck check)
    {
        if (check.Status == CheckStatus.Critical)
        {
            RemoveService(Name(check.Node, check.ServiceId));
        }
        else
        {
            Put(
                check with
                {
                    Status = CheckStatus.Critical,
                    Output =
                        "TTL expired"
                        + (check.Output.Length > 0 ? $" (last output before timeout follows): {check.Output}" : ""),
                }
            );
        }
    }

    private void RemoveCheck(string name)
    {
        if (!_tables.Checks.TryGetValue(name, out var check))
        {
            return;
        }

        _tables = _tables with { Checks = _tables.Checks.Remove(name), Suspicions = _tables.Suspicions.Remove(name) };
        _changed = true;
        EndBound(check.What.Node, check.What.Id);
        RemoveUnusedNode(check.What.Node);
    }

    // Sessions.

    private (string Reply, KvErrorCode Refusal) Begin(CatalogSession asked, Func<long> chosenId)
    {
        if (!_tables.Nodes.ContainsKey(Name(asked.Node)))
        {
            return ("", KvErrorCode.NodeNotFound);
        }

        foreach (var id in asked.NodeChecks.Concat(asked.ServiceChecks))
        {
            var check = _tables.Checks.GetValueOrDefault(Name(asked.Node, id));
            if (check is null && id != CatalogCheck.NodeAlive)
            {
                return ("", KvErrorCode.CheckNotFound);
            }

            if (check?.What.Status == CheckStatus.Critical)
            {
                return ("", KvErrorCode.CheckCritical);
            }
        }

        var session = asked with { Id = chosenId() };
        if (session.Id <= 0 || HasSession(session.Id))
        {
            return ("a free id", KvErrorCode.None);
        }

        _tables = _tables with
        {
            Sessions = With(_tables.Sessions, IdText(session.Id), session, After(session.Lifetime)),
        };
        return (ReplyText.Session(session), KvErrorCode.None);
    }

    /// <summary>Ends the sessions that are bound to a check.</summary>
    private void EndBound(string node, string check)
    {
        var bound = Sessions.Where(s =>
            Same(s.What.Node, node) && s.What.NodeChecks.Concat(s.What.ServiceChecks).Any(id => Same(id, check))
        );
        foreach (var session in bound.ToArray())
        {
            End(session.What);
        }
    }

    private void End(CatalogSession session)
    {
        var held = _draft.FindByPrefix("").Where(v => v.Lease == session.Id).ToArray();
        foreach (var key in held)
        {
            if (session.DeletesKeys)
            {
                _draft.Delete(key.Key);
            }
            else
            {
                _draft.Put(key.Key, key.Value, 0, key.Flags, key.LockIndex);
            }
        }

        var withheld =
            held.Length > 0 && session.LockDelay > TimeSpan.Zero
                ? _tables.Withheld.Add(new([.. held.Select(v => v.Key)], After(session.LockDelay)))
                : _tables.Withheld;
        _tables = _tables with { Sessions = _tables.Sessions.Remove(IdText(session.Id)), Withheld = withheld };
        _changed = true;
        RemoveUnusedNode(session.Node);
    }

    private void Release(Withheld locks)
    {
        _tables = _tables with { Withheld = _tables.Withheld.Remove(locks) };
        _changed = true;
    }

    // Helpers.

    private TimeSpan After(TimeSpan limit) => limit > TimeSpan.Zero ? Time + limit : Never;

    /// <summary>
    /// Returns the table with the record added or replaced. The record's revision changes only if its content does.
    /// </summary>
    private ImmutableSortedDictionary<string, ModelRow<T>> With<T>(
        ImmutableSortedDictionary<string, ModelRow<T>> table,
        string name,
        T what,
        TimeSpan until
    )
    {
        var now = table.GetValueOrDefault(name);
        if (now?.Text == ReplyText.Record(what!))
        {
            return table.SetItem(name, now! with { Until = until });
        }

        _changed = true;
        return table.SetItem(
            name,
            new ModelRow<T>(what, now?.CreateRevision ?? _draft.Revision, _draft.Revision, until)
        );
    }

    /// <summary>Builds a case-insensitive key.</summary>
    private static string Name(params string[] parts) => string.Concat(parts.Select(p => p.ToLowerInvariant() + "\0"));

    private static bool Same(string name, string other) => Name(name) == Name(other);

    private static string IdText(long id) => id.ToString("D19", System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>Keys that are under a lock delay because the session that held them has ended.</summary>
    private sealed record Withheld(ImmutableArray<string> Keys, TimeSpan Until);

    private sealed record Tables
    {
        public ImmutableSortedDictionary<string, ModelRow<CatalogNode>> Nodes { get; init; } = Empty<CatalogNode>();

        public ImmutableSortedDictionary<string, ModelRow<CatalogService>> Services { get; init; } =
            Empty<CatalogService>();

        public ImmutableSortedDictionary<string, ModelRow<CatalogCheck>> Checks { get; init; } = Empty<CatalogCheck>();

        public ImmutableSortedDictionary<string, ModelRow<CatalogSession>> Sessions { get; init; } =
            Empty<CatalogSession>();

        public ImmutableSortedDictionary<string, ModelRow<CatalogEvent>> Events { get; init; } = Empty<CatalogEvent>();

        public ImmutableSortedDictionary<string, ModelRow<ulong>> Runners { get; init; } = Empty<ulong>();

        public ImmutableDictionary<string, ulong> Suspicions { get; init; } = ImmutableDictionary<string, ulong>.Empty;

        public ImmutableList<Withheld> Withheld { get; init; } = [];

        private static ImmutableSortedDictionary<string, ModelRow<T>> Empty<T>() =>
            ImmutableSortedDictionary.Create<string, ModelRow<T>>(StringComparer.Ordinal);
    }
}
