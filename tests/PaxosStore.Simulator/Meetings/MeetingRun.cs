using PaxosStore.Consensus;
using PaxosStore.Node.Startup;

namespace PaxosStore.Simulator.Meetings;

/// <summary>
/// Plays one <see cref="Story"/>. The stale machines act freely. The checks see only the writes that clients get
/// acknowledged, and know from the story which cluster must serve.
/// </summary>
internal sealed class MeetingRun(Plan plan, Defects defects, Trace trace) : IRun
{
    private const long ElectionTimeout = Plan.ElectionTimeout;

    // The guarantees: a claim leaves each second. The rest is the way of the messages.
    private const long MeetingTime = Machine.Second + (2 * Plan.Heartbeat);
    private const long MaxWait = 60 * ElectionTimeout;
    private const int DayMs = 86_400_000;

    private readonly Site _site = new(plan, defects, trace);

    public Counters Counters => _site.Counters;

    public long Now => _site.Now;

    private Machine[] Machines => _site.Machines;

    private SplitMix Random => _site.Random;

    public void Run()
    {
        foreach (var machine in Machines)
        {
            machine.ClockOffset = 1_000 * (long)DayMs;
        }

        switch (plan.Story)
        {
            case Story.MajorityReturns:
                MajorityReturns();
                break;
            case Story.CopyRunsElsewhere:
                CopyRunsElsewhere();
                break;
            case Story.CopyGetsFormerAddress:
                CopyGetsFormerAddress();
                break;
            case Story.OriginalGetsHostsOfCopy:
                OriginalGetsHostsOfCopy();
                break;
            case Story.FounderIsWiped:
                FounderIsWiped();
                break;
            case Story.FounderGoesBack:
                FounderGoesBack();
                break;
            case Story.FirstSuccessorReturns:
                FirstSuccessorReturns();
                break;
        }
    }

    private void MajorityReturns()
    {
        var old = Form(Plan.Pick(Random, 3, 3, 5));
        var backup = old[0].Member!.Backup;

        // The backup may be older than a first recovery, so that neither of the two clusters comes from the other.
        var hasRecoveredBefore = Random.Below(4) == 0;
        if (hasRecoveredBefore)
        {
            Array.ForEach(old, machine => machine.Stop());
            Recover(old[0]);
            Grow(old[0], old[1..]);
        }

        Array.ForEach(old, machine => machine.Stop());
        old = [.. old.OrderBy(_ => Random.Next())];
        var kept = old[..(1 + Random.Below(old.Length / 2))];
        var lost = old[kept.Length..];
        if (Random.Below(2) == 0)
        {
            Restore(kept, backup);
        }
        else
        {
            kept[0].ClockOffset -= Random.Below(2) * DayMs;
            Recover(kept[0]);
            Grow(kept[0], kept[1..]);
        }

        // Perhaps only one of the lost members will ever reach the successor, and must tell the others.
        _site.Cut(kept, lost);
        StartInAnyOrder(lost);
        Pause(8);
        _site.Heal();
        _site.Cut(kept, lost[(1 + Random.Below(lost.Length))..]);
        ExpectOnly(kept, lost);
        ExpectToStayStopped(kept, lost);
    }

    private void FirstSuccessorReturns()
    {
        var old = Form(3);
        var backup = old[0].Member!.Backup;
        Array.ForEach(old, machine => machine.Stop());
        Machine[] first = [old[0], .. Machines[3..(3 + Random.Below(3))]];
        Recover(first[0]);
        Grow(first[0], first[1..]);
        Array.ForEach(first, machine => machine.Stop());

        var second = old[1..(2 + Random.Below(2))];
        if (Random.Below(2) == 0)
        {
            Restore(second, backup);
        }
        else
        {
            Recover(second[0]);
            Grow(second[0], second[1..]);
        }

        _site.Cut(second, first);
        StartInAnyOrder(first);
        Pause(8);
        _site.Heal();
        ExpectOnly(second, first);
        ExpectToStayStopped(second, first);
    }

    private void CopyRunsElsewhere()
    {
        var original = Form(3);
        var copy = Machines[3..(4 + Random.Below(3))];
        if (Random.Below(2) == 0)
        {
            Restore(copy, original[0].Member!.Backup);
        }
        else
        {
            var source = original[Random.Below(3)];
            copy[0].Disk = source.Disk;
            copy[0].Writes = source.Writes;
            Recover(copy[0]);
            Grow(copy[0], copy[1..]);
        }

        // Somebody mistypes the address in "member add", in either cluster or in both.
        foreach (var (cluster, other) in new[] { (original, copy), (copy, original) }.Where(_ => Random.Below(3) > 0))
        {
            Add(cluster[0], other[Random.Below(other.Length)]);
        }

        Pause(8);
        ExpectOnly(original, []);
        ExpectOnly(copy, []);
    }

    private void CopyGetsFormerAddress()
    {
        var original = Form(4);
        var backup = original[0].Member!.Backup;
        var stale = original[2];
        var removed = original[3];
        stale.Stop();
        Remove(original[0], removed);
        Await(() => IsSettled(original[0], 3), "the removal is not done");
        Restore([removed], backup);
        stale.Start();
        ExpectOnly(original[..3], []);
        ExpectOnly([removed], []);
    }

    private void OriginalGetsHostsOfCopy()
    {
        var original = Form(1)[0];
        var copy = Machines[1..4];
        Restore(copy, original.Member!.Backup);
        Array.ForEach(copy, machine => machine.Stop());
        Grow(original, copy[..2]);
        copy[2].Start();
        ExpectOnly([original, .. copy[..2]], [copy[2]]);
    }

    private void FounderIsWiped()
    {
        var founder = Machines[0];
        founder.IsInstalled = Random.Below(2) == 0;
        founder.Disk = new DiskFacts { FoundingRequested = founder.IsInstalled };
        var others = Machines[1..3];
        Grow(Form(1)[0], others);
        founder.ReplaceDisk(new DiskFacts());
        founder.ClockOffset -= Random.Below(2) * DayMs;
        _site.Cut([founder], others);
        founder.Start();
        Pause(6);
        _site.Heal();
        Check(!founder.IsInstalled || founder.Foundings == 1, "founded twice", founder.Name);
        ExpectOnly(founder.IsInstalled ? [.. others, founder] : others, [founder]);
        ExpectToStayStopped(others, [founder]);
    }

    private void FounderGoesBack()
    {
        var founder = Form(1)[0];
        var (image, writes) = (founder.Disk, founder.Writes);
        var others = Machines[1..3];
        Grow(founder, others);
        if (Random.Below(4) == 0)
        {
            // The image then belongs to a member that the cluster has replaced.
            founder.JoinsAt = others[0];
            founder.ReplaceDisk(new DiskFacts());
            founder.Start();
            AwaitWrites([founder]);
            Await(() => IsSettled(founder, 3), "the founder is not replaced");
        }

        Pause(4);
        founder.ReplaceDisk(image, writes);
        Counters.OldImages++;
        _site.Cut([founder], others);
        founder.Start();
        Pause(6);
        if (Random.Below(2) == 0)
        {
            // A journal that has outgrown its stored position and starts again shows only in the checksums.
            _site.Run(MaxWait);
            founder.Stop();
            founder.Start();
        }

        _site.Heal();
        ExpectOnly(others, [founder]);
    }

    // The operator.

    /// <summary>Founds a cluster with all its members, or grows it from the first.</summary>
    private Machine[] Form(int size)
    {
        var members = Machines[..size];
        var founders = Random.Below(2) == 0 ? members : members[..1];
        Array.ForEach(founders, founder => founder.Founders = [.. founders]);
        StartInAnyOrder(founders);
        AwaitWrites(founders);
        Grow(members[0], members[founders.Length..]);
        Pause(3);
        return members;
    }

    /// <summary>Adds machines with empty disks, one at a time.</summary>
    private void Grow(Machine via, Machine[] machines)
    {
        foreach (var machine in machines)
        {
            var voters = via.Member!.Newest.Voters.Length + 1;
            Add(via, machine);
            machine.ReplaceDisk(new DiskFacts());
            machine.Founders = [];
            machine.JoinsAt = via;
            machine.Start();
            Await(() => IsSettled(via, voters) && IsSettled(machine, voters), $"{machine.Name} gets no vote");
            AwaitWrites([machine]);
        }
    }

    private static bool IsSettled(Machine machine, int voters) =>
        machine.Member is { IsSettled: true } member && member.Newest.Voters.Length == voters;

    private void Add(Machine via, Machine machine)
    {
        var added = new Member(new MemberId(_site.CreateId()), MemberKind.Candidate, machine.Address);
        Change(via, members => members.Contains(added) ? null : members.Append(added));
    }

    private void Remove(Machine via, Machine machine) =>
        Change(via, members =>
            members.Any(member => member.Address == machine.Address)
                ? members.Where(member => member.Address != machine.Address)
                : null
        );

    /// <summary>Asks the leader for a change until a member knows of it.</summary>
    /// <param name="via">That member.</param>
    /// <param name="change">Returns the new members, or null if the given ones have the change.</param>
    private void Change(Machine via, Func<IReadOnlyList<Member>, IEnumerable<Member>?> change)
    {
        var asked = via.Member!;
        for (var end = Now + MaxWait; change(asked.Newest.Members) is not null; _site.Run(Plan.Heartbeat))
        {
            Check(via.IsRunning, "stopped without need", via.Name);
            Check(Now < end, "no progress", $"{via.Name} can't change the members");
            var leader = Machines
                .Select(machine => machine.Member)
                .FirstOrDefault(member => member is { Leads: true } && member.ClusterId == asked.ClusterId);
            if (leader is not null && change(leader.Newest.Members) is { } members)
            {
                leader.Change(members);
            }
        }
    }

    private void Recover(Machine survivor)
    {
        survivor.Disk = survivor.Disk with { RecoverRequested = true };
        survivor.Start();
        AwaitWrites([survivor]);
    }

    private void Restore(Machine[] machines, BackupPosition backup)
    {
        foreach (var machine in machines)
        {
            machine.ReplaceDisk(new DiskFacts { Backup = backup });
            machine.Founders = [.. machines];
            machine.JoinsAt = null;
        }

        StartInAnyOrder(machines);
        AwaitWrites(machines);
    }

    private void StartInAnyOrder(Machine[] machines)
    {
        foreach (var machine in machines.OrderBy(_ => Random.Next()))
        {
            machine.Start();
            Pause(1);
        }
    }

    /// <summary>Lets a random time pass, up to that many election timeouts.</summary>
    private void Pause(int maxTimeouts) => _site.Run(Random.Below(maxTimeouts * (int)ElectionTimeout));

    // The checks.

    /// <summary>
    /// Checks that a cluster serves. Once they have met it, the stale machines may serve only as its members, with its
    /// log.
    /// </summary>
    private void ExpectOnly(Machine[] cluster, Machine[] stale)
    {
        _site.Run(MeetingTime);
        var since = Now;
        AwaitWrites(cluster);
        Watch(cluster, stale, since, 6 * ElectionTimeout);
        AwaitWrites(cluster);
    }

    /// <summary>Starts the stale machines again, where the cluster can't tell them anything.</summary>
    private void ExpectToStayStopped(Machine[] cluster, Machine[] stale)
    {
        var since = Now;
        var stopped = stale.Where(machine => !machine.IsRunning).ToArray();
        _site.Cut(cluster, stopped);
        StartInAnyOrder(stopped);
        Watch(cluster, stopped, since, 6 * ElectionTimeout);
    }

    private void Watch(Machine[] cluster, Machine[] stale, long since, long time)
    {
        for (var end = Now + time; Now < end; _site.Run(Plan.Heartbeat))
        {
            foreach (var member in cluster)
            {
                Check(member.IsRunning, "stopped without need", member.Name);
            }

            var witness = cluster[0].Member!;
            foreach (var machine in stale.Where(machine => machine.LastWrite?.SentAt >= since))
            {
                var write = machine.LastWrite!;
                Check(write.ClusterId == witness.ClusterId, "two clusters serve", $"{machine.Name}: {write}");
                Check(
                    (witness.FindHash(write.Slot) ?? write.Hash) == write.Hash
                        && write.Slot - witness.Backup.Slot < Configuration.DefaultAlpha,
                    "outdated member serves",
                    $"{machine.Name}: {write}"
                );
            }
        }
    }

    private void AwaitWrites(Machine[] machines)
    {
        var since = Now;
        _site.Run(MaxWait, () => machines.All(machine => machine.LastWrite?.SentAt >= since || !machine.IsRunning));
        foreach (var machine in machines)
        {
            Check(machine.IsRunning, "stopped without need", machine.Name);
            Check(machine.LastWrite?.SentAt >= since, "no progress", $"{machine.Name} acknowledges no write");
        }
    }

    private void Await(Func<bool> condition, string failure) =>
        Check(_site.Run(MaxWait, condition), "no progress", failure);

    private static void Check(bool holds, string invariant, string detail)
    {
        if (!holds)
        {
            throw new ViolationException(invariant, detail);
        }
    }
}
