using System.Text;

namespace PaxosStore.Consensus.Tests;

/// <summary>
/// Drives the roles of one member, and keeps its journal. Writes are durable immediately; the simulator covers faulty
/// disks. <paramref name="onOutput"/> sees each output first, to send its messages and apply its values.
/// </summary>
internal sealed class Host(MemberId id, LogBase first, Action<Host, RoleOutput> onOutput)
{
    public MemberId Id => id;

    public bool Up { get; private set; }

    /// <summary>Gets the roles of the latest run.</summary>
    public MemberRoles Roles { get; private set; } = null!;

    public ulong Run { get; private set; }

    public StopReason Stop { get; private set; }

    public List<JournalWrite> Journal { get; } = [];

    public LogBase? Snapshot { get; set; }

    /// <summary>Gets or sets whether the next write never completes.</summary>
    public bool IsDiskStalled { get; set; }

    /// <summary>Gets the commands that the latest run has applied.</summary>
    public List<string> Applied { get; } = [];

    public static IEnumerable<string> Commands(Value value) =>
        value.Commands.Select(command => Encoding.UTF8.GetString(command.Span));

    /// <summary>Creates the roles from the journal and the snapshot. <see cref="Begin"/> starts them.</summary>
    public void Load(PaxosOptions options, ulong run, ulong seed)
    {
        var start = new RolesStart(id, first)
        {
            Journal = JournalSummary.From(Journal),
            Snapshot = Snapshot,
            JoinedAt = first.Configurations[^1].Configuration.Version,
            Run = run,
            Seed = seed,
        };
        Roles = new MemberRoles(start, options);
        Run = run;
        Applied.Clear();
    }

    public void Begin(Instant now)
    {
        Up = true;
        Perform(Roles.AcceptorDriver.Begin());
        foreach (var output in Roles.LearnerDriver.Begin(now))
        {
            Perform(output);
        }
    }

    public void Crash() => Up = false;

    public void Tick(Instant now)
    {
        foreach (var role in (Role[])[Role.Proposer, Role.Acceptor, Role.Learner])
        {
            if (Up)
            {
                Perform(Roles.Tick(role, now));
            }
        }
    }

    public void Receive(Role role, MemberId from, Message message, Instant now)
    {
        if (Up && role != Role.Facade)
        {
            Perform(Roles.Step(role, from, message, now));
        }
    }

    public void Perform(RoleOutput output)
    {
        if (!Up)
        {
            return;
        }

        Applied.AddRange(output.ValuesToApply.SelectMany(chosen => Commands(chosen.Value)));
        onOutput(this, output);
        Journal.RemoveAll(write => write.Number <= output.DeleteThroughWrite);
        if (output.Stop != StopReason.None)
        {
            Stop = output.Stop;
            Crash();
        }
        else if (!output.RecordsToWrite.IsEmpty && !IsDiskStalled)
        {
            var number = Journal.Count == 0 ? 1 : Journal[^1].Number + 1;
            Journal.Add(new JournalWrite(number, output.RecordsToWrite));
            Perform(Roles.AcceptorDriver.OnWritten());
        }
    }

    public void LoseWritesFrom(string command)
    {
        var index = Journal.FindIndex(write =>
            write.Records.OfType<AcceptRecord>().Any(vote => Commands(vote.Value).Contains(command))
        );
        Journal.RemoveRange(index, Journal.Count - index);
    }
}
