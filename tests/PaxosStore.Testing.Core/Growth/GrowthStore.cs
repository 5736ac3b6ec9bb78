using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Testing.Growth;

/// <summary>A state machine with the records that the first forms of a <see cref="CommandBuilder"/> refer to.</summary>
internal sealed class GrowthStore
{
    private const int Members = 3;

    // A check turns critical, its service is deregistered, and the lock delay of its session ends.
    private const int ExpirySteps = 3;
    private const string Shared = CommandBuilder.Shared;

    private static readonly Author Client = new(ChangeSource.Etcd, "mallory", "10.0.0.1");

    private readonly KvStateMachine _machine = new();
    private long _number;
    private TimeSpan _time;

    /// <param name="quotaBytes">The quota, or 0 for none.</param>
    /// <param name="callers">The size of the largest batch.</param>
    public GrowthStore(long quotaBytes, int callers)
    {
        Acknowledge();
        KvCommand[] setup =
        [
            new PublishSettingsCommand(1, new PublishedSettings(1, 1, quotaBytes, Retention.Default)),
            new ConfigureCommand([1]),
            new LeaseGrantCommand(1, 600),
            new RegisterClientCommand(1),
            new ZnodeConnectCommand(0, "a"u8.ToArray(), 600_000),
            new RunnerAliveCommand(1, TimeSpan.FromMinutes(10)),
            new RoleAddCommand(Shared),
            new UserAddCommand(Shared, Shared),
            new UserAddCommand(AuthState.Root, null),
            new UserRoleCommand(AuthState.Root, AuthState.Root, Grant: true),
            .. Enumerable.Range(1, callers - 1).SelectMany(AddCaller),
            new AuthSwitchCommand(Enable: true),
        ];
        Array.ForEach(setup, command => Run(command));
    }

    public KvView View => _machine.View;

    /// <summary>Encodes a batch in which each command has another caller.</summary>
    public ReadOnlyMemory<byte>[] Encode(IReadOnlyList<KvCommand> commands)
    {
        var first = _number + 1;
        return [.. commands.Select(EncodeOne)];

        ReadOnlyMemory<byte> EncodeOne(KvCommand command, int i)
        {
            var caller = i == 0 ? Caller.Member : new Caller($"caller{i}", View.Auth.Revision);
            return CommandCodec.Encode(
                (ulong)(i % Members) + 1,
                ++_number,
                first,
                command with
                {
                    Caller = caller,
                    Origin = Client,
                }
            );
        }
    }

    public IReadOnlyList<AppliedCommand> Apply(ReadOnlyMemory<byte>[] commands) =>
        _machine.Apply(new LogBatch(View.AppliedSlot + 1, 1, _time, 1_000 + (long)_time.TotalMilliseconds, commands));

    public KvResult Run(KvCommand command) => Apply(Encode([command]))[0].Result;

    /// <summary>Lets so much time pass that all leases, sessions, checks and their consequences expire.</summary>
    public void ExpireAll()
    {
        for (var step = 0; step < ExpirySteps; step++)
        {
            _time += TimeSpan.FromMinutes(11);
            do
            {
                Apply([]);
            } while (View.NextLeaseDeadline <= _time);
        }
    }

    /// <summary>Compacts the history, and frees it, as a member does in a pause.</summary>
    public void Settle()
    {
        Acknowledge();
        while (_machine.TrimHistory()) { }
    }

    private static KvCommand[] AddCaller(int i) =>
        [new UserAddCommand($"caller{i}", null), new UserRoleCommand($"caller{i}", AuthState.Root, Grant: true)];

    private void Acknowledge() => Apply(Encode([.. Enumerable.Repeat(new OpenClientSessionCommand(), Members)]));
}
