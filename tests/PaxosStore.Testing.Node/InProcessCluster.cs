using System.Collections.Concurrent;
using Akka.Configuration;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Backups;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Sql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>
/// A cluster in this process. Each member is an ActorSystem with real remoting and a real disk.
/// </summary>
internal sealed class InProcessCluster : IAsyncDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(30);

    private readonly string _common;
    private readonly string _root = Directory.CreateTempSubdirectory("paxosstore-cluster-").FullName;
    private readonly ConcurrentDictionary<string, string> _urls = new();
    private readonly ConcurrentDictionary<string, PaxosMember> _members = new();
    private readonly ConcurrentDictionary<string, ScheduledBackups?> _backups = new();
    private readonly ConcurrentDictionary<string, FakeLogger> _logs = new();
    private readonly CancellationTokenSource _end = new(TimeSpan.FromSeconds(90));

    /// <param name="common">The <c>paxosstore</c> HOCON section for every member.</param>
    public InProcessCluster(string common = "") => _common = common;

    /// <summary>Gets the Paxos messages of all members, or null for no trace.</summary>
    public FakeLogger? Trace { get; init; }

    /// <summary>Gets or sets where the members that start from now on keep their journals.</summary>
    public Journals Journals { get; set; } = Journals.Files;

    /// <summary>Cancelled when the scenario takes too long.</summary>
    public CancellationToken End => _end.Token;

    public PaxosMember this[string name] => _members[name];

    public IEnumerable<PaxosMember> Members => _members.Values;

    /// <summary>Forms a cluster of these members, and waits until all of them serve and vote.</summary>
    public static Task<InProcessCluster> FormAsync(string common, params string[] names) =>
        new InProcessCluster(common).BootstrapAsync(names);

    /// <summary>Starts the initial members, and waits until all of them serve and vote.</summary>
    public async Task<InProcessCluster> BootstrapAsync(string[] names)
    {
        foreach (var name in names)
        {
            Start(name, names);
        }

        foreach (var name in names)
        {
            await ReadyAsync(name);
        }

        await EventuallyAsync("every member votes", () => Members.All(n => !n.Store.Status.LacksVote));
        return this;
    }

    public string NameOf(PaxosMember member) => _members.Single(entry => entry.Value == member).Key;

    public string DirectoryOf(string name) => Path.Combine(_root, name);

    public string PeerUrl(string name) => _urls.GetOrAdd(name, _ => $"http://127.0.0.1:{FreePorts.One()}");

    /// <summary>Sets the member's peer URL.</summary>
    public void SetPeerUrl(string name, string peerUrl) => _urls[name] = peerUrl;

    /// <summary>Assigns a new peer URL to the member and returns it.</summary>
    public string Move(string name)
    {
        _urls.TryRemove(name, out _);
        return PeerUrl(name);
    }

    /// <summary>Returns the member's log messages, including those from before a restart.</summary>
    public IReadOnlyCollection<string> LogOf(string name) => _logs[name].Lines();

    public PaxosMember Start(
        string name,
        IEnumerable<string> members,
        bool existing = false,
        Func<MemberSettings, MemberSettings>? adjust = null,
        string options = "",
        BackupSettings? schedule = null
    )
    {
        var settings = MemberSettings.FromConfig(
            ConfigurationFactory.ParseString(
                $$"""
                akka.loglevel = OFF
                akka.persistence.journal.files.file-size = 4KiB
                paxosstore {
                  {{_common}}
                  {{options}}
                  name = "{{name}}"
                  data-dir = "{{DirectoryOf(name)}}"
                  listen-peer-urls = "{{PeerUrl(name)}}"
                  initial-advertise-peer-urls = "{{PeerUrl(name)}}"
                  initial-cluster = "{{string.Join(',', members.Select(n => $"{n}={PeerUrl(n)}"))}}"
                  initial-cluster-state = {{(existing ? "existing" : "new")}}
                }
                """
            )
        );
        if (Journals.Find(name, DirectoryOf(name)) is var (provider, connection))
        {
            settings = settings with { Sql = new SqlStorage(provider, connection) };
        }

        var log = _logs.GetOrAdd(name, _ => new FakeLogger());
        var backups = _backups[name] = schedule is null ? null : new ScheduledBackups(schedule, log);
        var member = PaxosMember.Start(adjust?.Invoke(settings) ?? settings, log, backups: backups, trace: Trace);
        backups?.Start(member);
        return _members[name] = member;
    }

    /// <summary>Adds a member through another one and starts it.</summary>
    public async Task<ulong> JoinAsync(string name, string via, bool nonVoting = false)
    {
        var member = await this[via].Admin.AddMemberAsync(PeerUrl(name), nonVoting, End);
        Start(name, [via, name], existing: true);
        return member.Id;
    }

    /// <summary>
    /// Waits until the member has served a linearizable read. Fails with the member's own reason if it stops.
    /// </summary>
    public async Task ReadyAsync(string name)
    {
        var ready = this[name].Ready;
        var failed = this[name].Failed;
        try
        {
            if (await Task.WhenAny(ready, failed).WaitAsync(MaxWait, End) == failed)
            {
                throw new InvalidOperationException($"{name} has stopped: {await failed}");
            }
        }
        catch (TimeoutException e)
        {
            throw CreateTimeout($"{name} is not ready", e);
        }
    }

    /// <summary>Waits until the member votes, and all of that many members are voters.</summary>
    public async Task VotesAsync(string name, int voters)
    {
        await ReadyAsync(name);
        await EventuallyAsync($"{name} is one of {voters} voters", () =>
            this[name].Store.Status is { IsNonVoting: false, LacksVote: false } status
            && status.Members.Count == voters
            && status.Members.All(member => !member.IsNonVoting)
        );
    }

    /// <summary>Waits until the member stops, and returns the reason.</summary>
    public async Task<string> FailureAsync(string name)
    {
        await EventuallyAsync($"{name} stops", () => this[name].Failed.IsCompleted);
        return await this[name].Failed;
    }

    public async Task StopAsync(string name)
    {
        if (_backups.GetValueOrDefault(name) is { } backups)
        {
            await backups.DisposeAsync();
        }

        if (_members.TryRemove(name, out var member))
        {
            await member.DisposeAsync();
            await member.Released.WaitAsync(MaxWait);
        }
    }

    /// <summary>Marks a member's directory as <c>paxosctl offline bootstrap</c> does.</summary>
    public void RequestBootstrap(string name)
    {
        Directory.CreateDirectory(DirectoryOf(name));
        File.WriteAllText(Path.Combine(DirectoryOf(name), DataFileNames.Bootstrap), "{}");
    }

    public void Wipe(string name) => Directory.Delete(DirectoryOf(name), recursive: true);

    /// <summary>Returns a backup of a running member.</summary>
    public byte[] Backup(string name)
    {
        using var backup = this[name].Admin.OpenBackup();
        return [.. backup.Chunks().SelectMany(chunk => chunk.ToArray())];
    }

    /// <summary>Waits until the condition holds.</summary>
    public async Task EventuallyAsync(string what, Func<bool> holds, TimeSpan? maxWait = null)
    {
        if (!await Poll.TryUntilAsync(() => Holds(holds), maxWait ?? MaxWait))
        {
            throw CreateTimeout($"timed out waiting for: {what}");
        }
    }

    /// <summary>Waits until the member has logged a text.</summary>
    public Task LogsAsync(string name, string text, TimeSpan? maxWait = null) =>
        EventuallyAsync(
            $"{name} logs '{text}'",
            () => LogOf(name).Any(line => line.Contains(text, StringComparison.Ordinal)),
            maxWait
        );

    /// <summary>
    /// Keeps a member from bootstrapping a cluster before its peers call, however slow the machine is.
    /// </summary>
    public static MemberSettings ListenUntilCalled(MemberSettings settings) =>
        settings with
        {
            ListenTime = TimeSpan.FromMinutes(2),
        };

    /// <summary>Evaluates a condition. Returns false if it reads from a member that is still starting.</summary>
    private static bool Holds(Func<bool> condition)
    {
        try
        {
            return condition();
        }
        catch (KvException e) when (e.Code == KvErrorCode.NotReady)
        {
            return false;
        }
    }

    private TimeoutException CreateTimeout(string what, Exception? cause = null) =>
        new($"{what} (after {MaxWait}); {CollectLogs()}", cause);

    /// <summary>Returns the log messages of all members.</summary>
    public string CollectLogs() =>
        string.Join('\n', _logs.Keys.SelectMany(n => LogOf(n).Select(line => $"{n}: {line}")).Prepend("member logs:"));

    /// <summary>Writes through a member and retries until the write succeeds.</summary>
    /// <returns>The number of retries.</returns>
    public async Task<int> PutAsync(string name, string key, string value)
    {
        var attempts = 0;
        await Poll.RetryAsync(
            async () =>
            {
                attempts++;
                await this[name].Store.ExecuteAsync(Commands.Put(key, value), End);
            },
            IsTransient
        );
        return attempts - 1;
    }

    /// <summary>Runs an idempotent command through a member, and retries until it has a result.</summary>
    public Task ExecuteAsync(string name, KvCommand command) =>
        Poll.RetryAsync(async () => await this[name].Store.ExecuteAsync(command, End), IsTransient);

    /// <summary>Reads linearizably through a member, and retries until the read succeeds.</summary>
    public Task<string?> GetAsync(string name, string key) =>
        Poll.RetryAsync(() => GetOnceAsync(name, key), IsTransient);

    /// <summary>Reads linearizably through a member, without retries.</summary>
    public async Task<string?> GetOnceAsync(string name, string key)
    {
        var view = await this[name].Store.ReadAsync(ReadConsistency.Linearizable, End);
        return Commands.Text(view.Range(Commands.Range(key)));
    }

    private static bool IsTransient(Exception error) =>
        error
            is KvException
            {
                Code: KvErrorCode.Timeout
                    or KvErrorCode.NoLeader
                    or KvErrorCode.LeaderChanged
                    or KvErrorCode.OutOfService
            };

    /// <summary>Writes a number of keys, one slot each.</summary>
    public async Task FillAsync(string name, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            await PutAsync(name, $"{prefix}{i}", $"{i}");
        }
    }

    /// <summary>
    /// Writes <c>k0</c>, <c>k1</c>, … until every running member has truncated the beginning of its log. Returns the
    /// number of writes.
    /// </summary>
    public async Task<int> FillUntilTruncatedAsync(string name)
    {
        var count = 0;
        for (; !_members.Keys.All(IsTruncated); count++)
        {
            if (count == 10_000)
            {
                throw new TimeoutException("the log was not truncated");
            }

            await PutAsync(name, $"k{count}", $"{count}");
        }

        return count;
    }

    /// <summary>Waits until all running members follow the same leader, and returns its name.</summary>
    public async Task<string> LeaderAsync()
    {
        string? leader = null;
        await EventuallyAsync("a leader that all follow", () =>
        {
            var followed = _members.Values.Select(n => n.Store.Status.LeaderId).Distinct().ToArray();
            leader = followed is [not 0]
                ? _members.FirstOrDefault(n => n.Value.Store.Status.MemberId == followed[0]).Key
                : null;
            return leader is not null;
        });
        return leader!;
    }

    public string? Local(string name, string key) => Commands.Text(this[name].Store.View.Range(Commands.Range(key)));

    /// <summary>Waits until all running members have applied the same slots and hold the same state.</summary>
    public Task EqualDigestsAsync() =>
        EventuallyAsync("equal digests", () =>
            _members
                .Values.Select(n => n.Store.View)
                .Select(v => (v.AppliedSlot, Convert.ToHexString(v.ComputeDigest())))
                .Distinct()
                .Count() == 1
        );

    /// <summary>Whether the member has truncated the beginning of its journal.</summary>
    public bool IsTruncated(string name) => IsTruncated(DirectoryOf(name), Journals);

    /// <summary>Whether the member of a data directory has truncated the beginning of its journal.</summary>
    public static bool IsTruncated(string directory, Journals journals) =>
        journals.UsesSql
            ? !File.ReadLines(Path.Combine(directory, DataDirectory.IdentityName)).Contains("deleted-through=0")
            : !File.Exists(Path.Combine(DataDirectory.GetJournalPath(directory), "0000000000000001.votes"));

    public string JournalOf(string name) => DataDirectory.GetJournalPath(DirectoryOf(name));

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_members.Keys.Select(StopAsync));
        _end.Dispose();
        Directory.Delete(_root, recursive: true);
    }
}
