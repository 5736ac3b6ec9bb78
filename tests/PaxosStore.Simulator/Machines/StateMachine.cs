using System.Buffers.Binary;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// A minimal state machine for protocol-only runs. Stores each client's last request with its slot, and a hash chain
/// over all applied values.
/// </summary>
internal sealed class StateMachine(Plan plan, Defects defects) : IMemberState
{
    private const int SessionBytes = sizeof(int) + sizeof(long);

    private readonly (int Request, long Slot)[] _sessions = new (int, long)[plan.Clients + 1];

    /// <summary>Gets the highest slot applied.</summary>
    public long Applied { get; private set; }

    /// <summary>Gets a hash chain over all applied slots and values.</summary>
    public ulong Chain { get; private set; }

    /// <summary>A hash of the whole state.</summary>
    public ulong Digest
    {
        get
        {
            var digest = Hash(Chain, (ulong)Applied);
            foreach (var (request, slot) in _sessions)
            {
                digest = Hash(Hash(digest, (ulong)request), (ulong)slot);
            }

            return digest;
        }
    }

    public void Reset()
    {
        Array.Clear(_sessions);
        Applied = 0;
        Chain = 0;
    }

    public void Apply(ChosenValue chosen, ProtocolChecker checker)
    {
        Begin(chosen);
        foreach (var bytes in chosen.Value.Commands)
        {
            var command = Command.Decode(bytes.Span);
            if (Apply(command))
            {
                checker.OnEffect(command.Client, command.Request, chosen.Slot.Number);
            }
        }
    }

    public bool WantsSnapshot(int slots) => slots >= plan.SnapshotEvery;

    private void Begin(ChosenValue chosen)
    {
        if (chosen.Slot.Number != Applied + 1)
        {
            throw new ViolationException("applied out of order", $"{chosen.Slot} after #{Applied}");
        }

        Applied = chosen.Slot.Number;
        var value = chosen.Value;
        Chain = Hash(Hash(Hash(Chain, (ulong)Applied), (ulong)value.Ballot.Round), (ulong)value.Stopwatch.Ticks);
        if (value.Next is { } next)
        {
            Chain = Hash(Hash(Chain, (ulong)next.Version), next.Change);
        }
    }

    /// <summary>Applies one command. Returns false for a duplicate.</summary>
    private bool Apply(Command command)
    {
        Chain = Hash(Chain, command.Word);
        ref var session = ref _sessions[command.Client];
        if (session.Request >= command.Request && !defects.NoSessionDedup)
        {
            return false;
        }

        session = (command.Request, Applied);
        return true;
    }

    /// <summary>Returns the client's last request, and the slot in which it took effect.</summary>
    public (int Request, long Slot) Session(int client) => _sessions[client];

    public Func<byte[]> Save()
    {
        var saved = Saved();
        return () => saved;
    }

    public byte[] CreateOld(long origin) => new StateMachine(plan, defects) { Applied = origin }.Saved();

    public void Install(byte[] saved) => Load(saved);

    public IMemberState Read(byte[] saved)
    {
        var state = new StateMachine(plan, defects);
        state.Load(saved);
        return state;
    }

    private byte[] Saved()
    {
        var bytes = new byte[16 + (_sessions.Length * SessionBytes) + plan.SnapshotPadding];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Applied);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Chain);
        for (var i = 0; i < _sessions.Length && !defects.SnapshotWithoutSessions; i++)
        {
            var at = bytes.AsSpan(16 + (i * SessionBytes));
            BinaryPrimitives.WriteInt32LittleEndian(at, _sessions[i].Request);
            BinaryPrimitives.WriteInt64LittleEndian(at[4..], _sessions[i].Slot);
        }

        return bytes;
    }

    /// <summary>Loads a state that <see cref="Saved"/> wrote. Missing bytes at the end count as zeros.</summary>
    public void Load(byte[] saved)
    {
        var bytes = new byte[16 + (_sessions.Length * SessionBytes)];
        saved.AsSpan(0, Math.Min(saved.Length, bytes.Length)).CopyTo(bytes);
        Applied = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        Chain = BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(8));
        for (var i = 0; i < _sessions.Length; i++)
        {
            var at = bytes.AsSpan(16 + (i * SessionBytes));
            _sessions[i] = (
                BinaryPrimitives.ReadInt32LittleEndian(at),
                BinaryPrimitives.ReadInt64LittleEndian(at[4..])
            );
        }
    }

    private static ulong Hash(ulong chain, ulong word) => (chain ^ word) * 0x9E3779B97F4A7C15 ^ (chain >> 29);
}
