using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>Converts steps to requests. State-dependent requests use the current view of the target node.</summary>
internal static class Requests
{
    public const int MaxLeases = 6;

    /// <summary>Fills large values, and occurs nowhere else.</summary>
    public const char Padding = '~';

    public static readonly KeyRange AllKeys = new(new byte[] { 0 }, ReadOnlyMemory<byte>.Empty);

    private static readonly string[] Names = ["root", "ann", "bob"];
    private static readonly string[] RoleNames = ["reader", "writer"];

    /// <summary>Returns a client's user name, or null for a client without credentials.</summary>
    public static string? UserOf(int client) => client % 4 == 3 ? null : Names[client % 4];

    public static Caller? CallerOf(int client, KvView view) =>
        view.Auth.Enabled && UserOf(client) is { } user ? new Caller(user, view.Auth.Revision) : null;

    /// <summary>Returns the command of a step, or null if the step is a read or a watch.</summary>
    public static KvCommand? Command(Step step, KvView view)
    {
        var r = new SplitMix(Plan.Mix((ulong)step.Id, (ulong)step.Arg + 50));
        return step.Kind switch
        {
            StepKind.Put or StepKind.PutLeased => new WriteCommand(
                Put(step, step.Key, r, step.Kind == StepKind.PutLeased)
            ),
            StepKind.Delete => new WriteCommand(
                new DeleteRangeOp(KeyRange.SingleKey(Key(step.Key))) { PreviousKvs = step.Arg % 2 == 0 }
            ),
            StepKind.DeleteRange => new WriteCommand(
                new DeleteRangeOp(CreateRange(step.Key)) { PreviousKvs = step.Arg % 2 == 0 }
            ),
            StepKind.Txn => new WriteCommand(CreateTxn(step, view, r, 0)),
            StepKind.Compact => new CompactCommand(
                Math.Max(0, view.Revision - (step.Arg % 8) + (step.Arg % 11 == 0 ? 3 : 0))
            ),
            StepKind.DeleteAll => new WriteCommand(new DeleteRangeOp(AllKeys)),
            StepKind.CompactAll => new CompactCommand(view.Revision),
            StepKind.EraseHistory => new EraseHistoryCommand(),
            StepKind.Grant => new LeaseGrantCommand(step.Key % 5 == 0 ? 0 : Lease(step.Key), PickTtl(step.Arg)),
            StepKind.KeepAlive => new LeaseKeepAliveCommand([
                .. Enumerable.Range(0, 1 + (step.Arg % 3)).Select(i => Lease(step.Key + i)).Distinct(),
            ]),
            StepKind.Revoke => new LeaseRevokeCommand(Lease(step.Key)),
            StepKind.Sequence => new SequenceCommand([
                .. Enumerable.Range(0, 2 + (step.Arg % 3)).Select(i => CreatePart(step, view, i)),
            ]),
            _ => AuthCommand(step, view)
                ?? ConsulRequests.Command(step, view, r)
                ?? new ZnodeRequests(step, view, r).Command(),
        };
    }

    /// <summary>Returns one write of a pipeline.</summary>
    private static KvCommand CreatePart(Step step, KvView view, int number)
    {
        StepKind[] kinds =
        [
            StepKind.Put,
            StepKind.PutLeased,
            StepKind.Delete,
            StepKind.Txn,
            StepKind.KeepAlive,
            StepKind.Revoke,
            StepKind.Compact,
        ];
        var part = step with
        {
            Kind = kinds[(step.Key + (5 * number)) % kinds.Length],
            Key = step.Key + number,
            Arg = step.Arg + number,
        };
        return Command(part, view)!;
    }

    private static KvCommand? AuthCommand(Step step, KvView view) =>
        step.Kind switch
        {
            StepKind.AuthOn => new AuthSwitchCommand(true),
            StepKind.AuthOff => new AuthSwitchCommand(false),
            StepKind.AuthSetup => CreateSetupCommand(step.Arg),
            StepKind.Permit => new RoleGrantCommand(
                RoleNames[step.Arg % 2],
                new Permission((Access)(1 + (step.Arg / 2 % 3)), CreateRange(step.Key))
            ),
            StepKind.Forbid => new RoleRevokeCommand(
                RoleNames[step.Arg % 2],
                GetPermittedRange(view, RoleNames[step.Arg % 2], step.Key)
            ),
            StepKind.GiveRole => new UserRoleCommand(Names[1 + (step.Arg % 2)], RoleNames[step.Key % 2], Grant: true),
            StepKind.TakeRole => new UserRoleCommand(Names[1 + (step.Arg % 2)], RoleNames[step.Key % 2], Grant: false),
            StepKind.Password => new UserPasswordCommand(Names[step.Arg % 3], $"hash {step.Id}"),
            StepKind.SignIn => new AuthenticateCommand(
                Names[step.Arg % 3],
                view.Auth.Revision - (step.Key % 7 == 0 ? 1 : 0),
                $"token {step.Id}",
                1
            ),
            _ => null,
        };

    private static KvCommand CreateSetupCommand(int number) =>
        number switch
        {
            0 => new UserAddCommand("root", "hash"),
            1 => new UserRoleCommand("root", "root", Grant: true),
            2 => new UserAddCommand("ann", "hash"),
            3 => new UserAddCommand("bob", null),
            4 => new RoleAddCommand("reader"),
            5 => new RoleAddCommand("writer"),
            6 => new RoleGrantCommand("reader", new Permission(Access.Read, CreateRange(15))),
            7 => new RoleGrantCommand("writer", new Permission(Access.ReadWrite, CreateRange(12))),
            8 => new UserRoleCommand("ann", "writer", Grant: true),
            _ => new UserRoleCommand("bob", "reader", Grant: true),
        };

    /// <summary>Returns a range for which a role has a permission, or any range if it has none.</summary>
    private static KeyRange GetPermittedRange(KvView view, string role, int key) =>
        view.Auth.Roles.TryGetValue(role, out var found) && found.Permissions.Length > 0
            ? found.Permissions[key % found.Permissions.Length].Range
            : CreateRange(key);

    /// <summary>Returns the read operation for a step, or null if the step is not a read.</summary>
    public static KvOp? ReadOperation(Step step, KvView view)
    {
        var r = new SplitMix(Plan.Mix((ulong)step.Id, (ulong)step.Arg + 50));
        return step.Kind switch
        {
            StepKind.Get or StepKind.StaleGet => CreateRange(step.Key, view, r),
            StepKind.ReadTxn => new TxnOp(
                [CreateComparison(step.Key, view, r)],
                [CreateRange(step.Key, view, r), CreateRange(step.Arg, view, r)],
                [CreateRange(step.Arg, view, r)]
            ),
            _ => null,
        };
    }

    /// <summary>Returns the watch of a step, from the current, an old, a compacted or a future revision.</summary>
    public static WatchSpec Watch(Step step, KvView view)
    {
        var start = (step.Arg % 5) switch
        {
            0 or 1 => 0,
            2 => Math.Max(1, view.Revision - (step.Arg / 5 % 12)),
            3 => Math.Max(1, view.CompactRevision + (step.Arg / 5 % 3) - 1),
            _ => view.Revision + 1 + (step.Arg / 5 % 6),
        };
        var filter = step.Arg / 64 % 6;
        return new WatchSpec(CreateRange(step.Key), start, IncludePuts: filter != 1, IncludeDeletes: filter != 2);
    }

    // Helpers.

    public static byte[] Key(int number) => ReplyText.Bytes($"{(char)('a' + (number % 3))}{number / 3 % 4}");

    /// <summary>
    /// Returns a key outside every <see cref="CreateRange(int)"/>, so that no role may write it and no watch shows it.
    /// </summary>
    private static byte[] KeyOfRoot(int number) => ReplyText.Bytes($"R{number}");

    /// <summary>Returns a single key, a prefix, an open-ended range or a bounded range.</summary>
    public static KeyRange CreateRange(int number) =>
        (number % 18) switch
        {
            < 10 => KeyRange.SingleKey(Key(number)),
            < 15 => Prefix(number),
            15 => new KeyRange(ReplyText.Bytes("a"), ReadOnlyMemory<byte>.Empty),
            16 => new KeyRange(ReplyText.Bytes("b1"), ReadOnlyMemory<byte>.Empty),
            _ => new KeyRange(ReplyText.Bytes("a2"), ReplyText.Bytes("b2")),
        };

    private static KeyRange Prefix(int number) =>
        new(ReplyText.Bytes($"{(char)('a' + (number % 3))}"), ReplyText.Bytes($"{(char)('b' + (number % 3))}"));

    public static long Lease(int number) => 1001 + (number % MaxLeases);

    private static long PickTtl(int arg) => arg % 12 == 0 ? 100 : 1 + (arg % 4 == 0 ? 1 : 0);

    private static PutOp Put(Step step, int key, SplitMix r, bool leased)
    {
        var keeps = r.Below(12);
        var value = keeps == 0 ? "" : $"v{step.Id}.{r.Below(100)}".PadRight(step.ValueBytes, Padding);

        // Some large values are rarely overwritten, so that garbage collection has to copy them.
        var isCold = step.ValueBytes > 0 && key % 5 == 0;
        return new PutOp(isCold ? ReplyText.Bytes($"d{key / 5 % 20}") : Key(key), ReplyText.Bytes(value))
        {
            Lease = leased && keeps != 1 ? Lease(step.Arg) : 0,
            PreviousKv = r.Below(2) == 0,
            IgnoreValue = keeps == 0,
            IgnoreLease = keeps == 1,
        };
    }

    private static RangeOp CreateRange(int number, KvView view, SplitMix r)
    {
        var old = r.Below(3) == 0;
        return new RangeOp(CreateRange(number))
        {
            Revision = old ? Math.Max(1, view.Revision + 1 - r.Below(12)) : 0,
            Limit = r.Below(4) == 0 ? 1 + r.Below(4) : 0,
            KeysOnly = r.Below(8) == 0,
            CountOnly = r.Below(8) == 0,
            Order = (SortOrder)r.Below(3),
            Target = (SortTarget)(r.Below(2) * r.Below(4)),
            MinModRevision = r.Below(8) == 0 ? view.Revision - r.Below(10) : 0,
            MaxCreateRevision = r.Below(8) == 0 ? view.Revision - r.Below(10) : 0,
        };
    }

    private static TxnOp CreateTxn(Step step, KvView view, SplitMix r, int depth)
    {
        var compare = Enumerable
            .Range(0, r.Below(3))
            .Select(i => CreateComparison(step.Key + i, view, r))
            .ToImmutableArray();
        return new TxnOp(compare, CreateBranch(step, view, r, depth), CreateBranch(step, view, r, depth));
    }

    private static ImmutableArray<KvOp> CreateBranch(Step step, KvView view, SplitMix r, int depth)
    {
        var ops = ImmutableArray.CreateBuilder<KvOp>();
        for (var i = r.Below(4); i > 0; i--)
        {
            ops.Add(
                r.Below(10) switch
                {
                    < 5 => Put(step, r.Below(100), r, r.Below(4) == 0),
                    < 7 => new DeleteRangeOp(
                        r.Below(2) == 0 ? KeyRange.SingleKey(Key(r.Below(100))) : CreateRange(r.Below(100))
                    )
                    {
                        PreviousKvs = r.Below(2) == 0,
                    },
                    7 => new PutOp(KeyOfRoot(r.Below(3)), default),
                    8 => new PutOp(KeyOfRoot(r.Below(3)), ReplyText.Bytes($"v{step.Id}"))
                    {
                        Lease = r.Below(2) * Lease(step.Arg),
                    },
                    9 when depth < 2 => CreateTxn(step, view, r, depth + 1),
                    _ => CreateRange(r.Below(100), view, r),
                }
            );
        }

        return ops.ToImmutable();
    }

    /// <summary>Returns a comparison that is usually true for the current view.</summary>
    private static Comparison CreateComparison(int key, KvView view, SplitMix r)
    {
        var range = r.Below(6) == 0 ? CreateRange(key) : KeyRange.SingleKey(Key(key));
        var now = view.Range(new RangeOp(KeyRange.SingleKey(Key(key)))).Kvs.FirstOrDefault();
        var target = (CompareTarget)r.Below(5);
        var number = target switch
        {
            CompareTarget.Version => now?.Version ?? 0,
            CompareTarget.Create => now?.CreateRevision ?? 0,
            CompareTarget.Mod => now?.ModRevision ?? 0,
            CompareTarget.Lease => now?.Lease ?? 0,
            _ => 0,
        };
        var result = r.Below(3) > 0 ? CompareResult.Equal : (CompareResult)r.Below(4);
        return new Comparison(
            range,
            target,
            result,
            target == CompareTarget.Value ? 0 : number,
            target == CompareTarget.Value ? now?.Value ?? default : default
        );
    }
}
