using PaxosStore.Testing.ClientCheck;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.ClientCheck;

/// <summary>Takes a new cluster of one server, and the programs that use it, through one event.</summary>
internal sealed class ClientRun(string server, Row row)
{
    /// <summary>The file in the run's directory that receives its results.</summary>
    public const string ResultFile = "results.jsonl";

    // Longer than every lease: Patroni's lasts 30 s, and Consul ends a session of 15 s after twice that time.
    private static readonly TimeSpan FaultTime = TimeSpan.FromSeconds(35);

    // The return of a member can hurt too. This is one cycle of Patroni.
    private static readonly TimeSpan Aftermath = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private readonly Store _store = Store.Create(server);
    private readonly Dictionary<LabHost, BackgroundProcess> _servers = [];
    private readonly Dictionary<Library, BackgroundProcess> _programs = [];

    public async Task RunAsync()
    {
        await Lab.CreateAsync();
        Array.ForEach(Lab.Members, Start);
        await FindLeaderAsync();
        await _store.AddUsersAsync();

        // The agents take the most CPU time to start, so they start before any other program holds a lease.
        foreach (var library in Library.Of(server, row).Where(library => library != Crowd).Reverse())
        {
            await StartAsync(library);
        }

        var leader = await FindLeaderAsync();
        var victim = row.HitsLeader ? leader : Lab.Members.First(member => member != leader);
        if (row.Trouble == Trouble.Crowd)
        {
            await StartAsync(Crowd, ["../etcd-client", "crowd", victim.Address]);
        }

        // An original's early loss would excuse a loss of PaxosStore.
        if (_programs.Keys.FirstOrDefault(library => ReadLog(library).HasLoss) is { } early)
        {
            throw new InvalidOperationException($"{early.Name} had a loss before the event; is the machine busy?");
        }

        var start = Note($"{row.Name} begins on {victim.Name}; {leader.Name} leads");
        var healed = await TroubleAsync(victim);
        await WaitForReturnAsync(victim);
        await Task.Delay(Aftermath);
        var end = Note("the run ends");

        var results = new ResultTable();
        foreach (var library in _programs.Keys)
        {
            results.Set(server, row.Name, library.Name, ReadLog(library).Judge(start, healed, end));
        }

        Programs.ThrowIfCodeIsMissing(_servers.Values.SelectMany(process => process.Log.Split('\n')));
        results.Save(ResultFile);
    }

    private static Library Crowd => Library.All.Single(library => library.Name == "crowd");

    private static long Note(string text)
    {
        var now = ClientLog.Now;
        Console.WriteLine($"{now} ({DateTimeOffset.FromUnixTimeMilliseconds(now):HH:mm:ss.f}) {text}");
        return now;
    }

    private static Task UntilAsync(string description, Func<Task<bool>> condition) =>
        Poll.UntilAsync(description, condition, StartTimeout, interval: PollInterval);

    /// <summary>Lets a fault act, and then ends it. Returns the time of that end.</summary>
    private static async Task<long> HoldAsync(Action? heal = null)
    {
        await Task.Delay(FaultTime);
        var healed = Note("the fault ends");
        heal?.Invoke();
        return healed;
    }

    private async Task<long> TroubleAsync(LabHost victim)
    {
        var process = _servers[victim];
        LabHost[] others = [.. Lab.Members.Where(member => member != victim)];
        switch (row.Trouble)
        {
            case Trouble.Restart:
                await process.StopAsync().WaitAsync(StartTimeout);
                Start(victim);
                return await HoldAsync();
            case Trouble.Crash:
                process.Kill();
                return await HoldAsync();
            case Trouble.Pause:
                process.Signal(Signals.Stop);
                return await HoldAsync(() => process.Signal(Signals.Continue));
            case Trouble.Partition:
                // A rejected dial fails at once, as if the peer had stopped, which a member must not believe.
                var action = row.HitsLeader ? "DROP" : "REJECT";
                await victim.FilterAsync($"-A INPUT -s {others[0].Address},{others[1].Address} -j {action}");
                await victim.FilterAsync($"-A OUTPUT -d {others[0].Address},{others[1].Address} -j {action}");
                var healed = await HoldAsync();
                await victim.FilterAsync("-F");
                return healed;
            case Trouble.FullDisk:
                return await FillDiskAsync(victim, others[0]);
            case Trouble.HungDisk:
                return await FreezeDiskAsync(victim, others[0]);
            case Trouble.LostDirectory:
                process.Kill();
                Directory.Delete(victim.DataDirectory, recursive: true);
                Start(victim);
                return await HoldAsync();
            default:
                _programs[Crowd].Signal(Signals.Hangup);
                return await HoldAsync();
        }
    }

    private async Task<long> FillDiskAsync(LabHost victim, LabHost healthy)
    {
        using var disk = victim.OpenDisk();
        var file = $"{disk.Path}/filler";

        // fallocate fails, and keeps the blocks that it got. The loop also takes any space that the member frees.
        string[] fill = ["sh", "-c", $"while :; do fallocate -l 5G {file}; sleep 1; done"];
        using var filler = new BackgroundProcess("filler.log", fill);
        await Poll.UntilAsync("the disk is full", () => disk.FreeBytes < 1 << 16);
        await _store.ExhaustBuffersAsync(healthy);
        var healed = await HoldAsync(() => filler.Kill(entireProcessTree: true));
        File.Delete(file);
        return healed;
    }

    private async Task<long> FreezeDiskAsync(LabHost victim, LabHost healthy)
    {
        // If this process is killed before it thaws the disk, the sandbox does that.
        using var disk = victim.OpenDisk();
        await Lab.RunAsync($"fsfreeze --freeze {disk.Path}");
        try
        {
            await _store.ExhaustBuffersAsync(healthy);
            return await HoldAsync();
        }
        finally
        {
            await Lab.RunAsync($"fsfreeze --unfreeze {disk.Path}");
        }
    }

    private async Task WaitForReturnAsync(LabHost victim)
    {
        if (_servers[victim].HasExited)
        {
            Start(victim);
        }

        // An original may need an operator, as etcd does after a lost directory. PaxosStore must return by itself.
        if (server == ResultTable.Ours)
        {
            await UntilAsync($"{victim.Name} serves again", ServesAsync);
        }
        else
        {
            await Poll.TryUntilAsync(ServesAsync, Aftermath, PollInterval);
        }

        async Task<bool> ServesAsync() => await _store.LeadsAsync(victim) is not null;
    }

    private void Start(LabHost member) => Start(member, _store.Prepare(member));

    private void Start(LabHost host, string[] command)
    {
        Note($"{host.Name} starts");
        _servers[host] = new BackgroundProcess($"{host.Name}.log", [.. host.Enter, .. command]);
    }

    private async Task<LabHost> FindLeaderAsync()
    {
        bool?[] leads = [];
        await UntilAsync("all members serve, and one leads", async () =>
        {
            leads = await Task.WhenAll(Lab.Members.Select(_store.LeadsAsync));
            return leads.All(answer => answer is not null) && leads.Count(answer => answer == true) == 1;
        });
        return Lab.Members[Array.IndexOf(leads, true)];
    }

    private Task StartAsync(Library library)
    {
        var addresses = Lab.Members.Select(member => member.Address);
        string[] python = ["/usr/bin/python3", Path.Combine(ResultTable.Sources, "programs.py"), library.Name];
        return library.Name switch
        {
            "go" => StartAsync(library, ["../etcd-client", "programs", .. addresses]),
            "dotnet" => StartAsync(library, [.. ClientsCommand.Self, "dotnet"]),
            "consul" => StartWithAgentsAsync(library, python),
            _ => StartAsync(library, [.. python, .. addresses]),
        };
    }

    private async Task StartAsync(Library library, string[] command)
    {
        Note($"{library.Name} starts");
        _programs[library] = new BackgroundProcess($"{library.Name}.log", command);
        await UntilAsync($"{library.Name} is ready", () => Task.FromResult(ReadLog(library).IsReady(library.Programs)));
    }

    // An agent chooses its server at random. Until its program is ready, a firewall leaves it only one choice.
    private async Task StartWithAgentsAsync(Library library, string[] command)
    {
        foreach (var (host, member) in Lab.Agents.Zip(Lab.Members))
        {
            const string Refuse = "-j REJECT --reject-with tcp-reset";
            await host.FilterAsync($"-A OUTPUT ! -d {member.Address} -p tcp --dport 8300 {Refuse}");
            await host.FilterAsync($"-A OUTPUT ! -d {member.Address} -p tcp --dport 8500 {Refuse}");
            Start(host, _store.PrepareAgent(host));
        }

        var addresses = Lab.Agents.Select(host => host.Address);
        await StartAsync(library, ["env", $"CONSUL_HTTP_TOKEN={Store.AppToken}", .. command, .. addresses]);
        await Task.WhenAll(Lab.Agents.Select(host => host.FilterAsync("-F")));
    }

    private ClientLog ReadLog(Library library)
    {
        var process = _programs[library];
        return process.HasExited
            ? throw new InvalidOperationException($"{library.Name} has exited; see {library.Name}.log")
            : new ClientLog(process.Log);
    }
}
