using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Disk;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>The parts of a sole member, from which a test starts single actors.</summary>
internal sealed class ActorBench : IDisposable
{
    private readonly TaskCompletionSource<string> _failed = new();
    private readonly DataDirectory _directory = DataDirectory.Open(
        Directory.CreateTempSubdirectory("paxosstore-actors-").FullName
    );

    public ActorBench(string extraHocon = "")
    {
        var settings = TestMember.Settings(extraHocon) with { DataDirectory = _directory.Path };
        var identity = new MemberIdentity(
            ClusterId: 0,
            new MemberId(settings.InitialMemberId),
            MemberIdentity.CreateRandomId()
        );
        var time = TimeProvider.System;
        var log = NullLogger.Instance;
        Writers = new FactWriters(identity, MemberIdentity.FirstConfiguration(settings), new FactChanges(time));
        Member = new MemberContext(settings, new MemberFacts(Writers), new MemberClock(time));
        var snapshots = MemberStart.Survey(settings, _directory, log).Files;
        Services = new MemberServices(Member, Writers, State, log)
        {
            Store = new PaxosKvStore(Member, State, Writers.HasCaughtUp, () => 0),
            Directory = _directory,
            Snapshots = snapshots,
            Workers = new DiskWorkers(Member, _directory, snapshots, State, Writers.PendingRepairs, log, _ => { }),
            Guard = new SplitBrainGuard(
                Member,
                Writers.Fencing,
                _directory,
                tls: null,
                log,
                _ => { },
                new(canceled: true)
            ),
            Fail = reason => _failed.TrySetResult(reason),
        };
    }

    public KvStateMachine State { get; } = new();

    public FactWriters Writers { get; }

    public MemberContext Member { get; }

    public MemberServices Services { get; }

    /// <inheritdoc cref="PaxosMember.Failed"/>
    public Task<string> Failed => _failed.Task;

    public void Dispose()
    {
        _directory.Dispose();
        Directory.Delete(_directory.Path, recursive: true);
    }
}
