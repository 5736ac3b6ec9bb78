using System.Globalization;
using System.Text;

namespace PaxosStore.Consensus.Tests;

/// <summary>
/// Runs a small cluster from a script with one step per line, and prints the effects of each step. Messages are queued
/// in send order until delivered or dropped. Steps: <c>members 3 [option value]…</c>; <c>time +ms</c>; <c>tick n1</c>;
/// <c>deliver [n1&gt;n2] [Type]</c> (the first match), <c>deliver all</c> (until no match is left), <c>deliver all
/// within</c> (within members only); <c>drop …</c>, <c>drop all …</c>; <c>propose n1 words…</c>; <c>read n1 from
/// n2</c>; <c>crash n1</c>, <c>start n1</c>; <c>state</c>; <c>change n1 n2:voter…</c> (requests this membership from
/// n1), <c>handover n1 [n2]</c>, <c>join n4 from n1</c>; <c>snapshot n1</c> (takes a snapshot and truncates the log).
/// </summary>
internal sealed partial class Script
{
    private readonly StringBuilder _out = new();
    private readonly List<(MemberId From, Outgoing Message)> _waiting = [];
    private readonly SortedDictionary<ulong, Host> _hosts = [];
    private PaxosOptions _options = new() { AnnounceDelay = TimeSpan.Zero };
    private int _alpha = Configuration.DefaultAlpha;
    private TimeSpan _now;
    private long _number;

    public static string Run(IEnumerable<string> lines)
    {
        var script = new Script();
        foreach (var line in lines)
        {
            script._out.AppendLine(line);
            if (line.Length > 0 && line[0] != '#')
            {
                script.Do(line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
            }
        }

        return script._out.ToString();
    }

    private void Do(string[] words)
    {
        switch (words[0])
        {
            case "members":
                Create(words);
                break;
            case "time":
                _now += TimeSpan.FromMilliseconds(double.Parse(words[1], CultureInfo.InvariantCulture));
                break;
            case "tick":
                Of(words[1]).Tick(Now);
                break;
            case "deliver":
                Deliver(words[1..]);
                break;
            case "drop":
                Drop(words[1..]);
                break;
            case "propose":
                Into(
                    Of(words[1]),
                    Of(words[1]).Id,
                    Role.Proposer,
                    new Propose(++_number, [.. words[2..].Select(Bytes)])
                );
                break;
            case "read":
                Into(Of(words[1]), Of(words[1]).Id, Role.Acceptor, new BeginRead(++_number, Of(words[3]).Id));
                break;
            case "crash":
                Of(words[1]).Crash();
                break;
            case "start":
                Start(Of(words[1]));
                break;
            case "change":
                Change(Of(words[1]), words[2..]);
                break;
            case "handover":
                Into(
                    Of(words[1]),
                    Of(words[1]).Id,
                    Role.Proposer,
                    new HandOver(words.Length > 2 ? Of(words[2]).Id : null)
                );
                break;
            case "join":
                Join(words[1], Of(words[3]));
                break;
            case "snapshot":
                TakeSnapshot(Of(words[1]));
                break;
            case "state":
                State();
                break;
            default:
                throw new ArgumentException($"unknown step '{words[0]}'");
        }
    }

    private static ReadOnlyMemory<byte> Bytes(string word) => Encoding.UTF8.GetBytes(word);

    private Instant Now => new(_now, 0);

    private Host Of(string name) => _hosts[ulong.Parse(name[1..], CultureInfo.InvariantCulture)];

    private void Create(string[] words)
    {
        for (var i = 2; i + 1 < words.Length; i += 2)
        {
            var number = int.Parse(words[i + 1], CultureInfo.InvariantCulture);
            _options = words[i] switch
            {
                "queue" => _options with { QueueCommands = number },
                "window" => _options with { PipelineWindow = number },
                "message" => _options with { MessageBytes = number },
                "alpha" => Alpha(number),
                _ => throw new ArgumentException($"unknown option '{words[i]}'"),
            };
        }

        var voters = Enumerable
            .Range(1, int.Parse(words[1], CultureInfo.InvariantCulture))
            .Select(i => new Member(new MemberId((ulong)i), MemberKind.Voter));
        var first = LogBase.Initial(new Configuration(0, _alpha, voters));
        foreach (var voter in first.Configurations[0].Configuration.Voters)
        {
            Add(voter, first);
        }
    }

    private void Add(MemberId id, LogBase first)
    {
        var host = new Host(id, first, OnOutput);
        host.Journal.Add(new JournalWrite(1, [new BaseRecord(first, Ballot.None, Slot.Zero)]));
        _hosts[id.Value] = host;
        Start(host);
    }

    private void Start(Host host)
    {
        host.Load(_options, host.Run + 1, seed: host.Id.Value);

        // The scripts omit the exchange of journal positions, so all peers have confirmed them already.
        var receipt = new JournalReceipt(host.Id, host.Run, Position: 0);
        for (var peer = 1UL; peer <= Configuration.MaxMembers; peer++)
        {
            host.Roles.Step(Role.Acceptor, new MemberId(peer), receipt, default);
        }

        host.Begin(Now);
    }

    private void Deliver(string[] filter)
    {
        if (filter is ["all", .. var rest])
        {
            for (var steps = 0; Find(rest) is var i and >= 0; steps++)
            {
                if (steps > 10_000)
                {
                    throw new InvalidOperationException("the script never comes to rest");
                }

                DeliverAt(i);
            }

            return;
        }

        var index = Find(filter);
        if (index < 0)
        {
            _out.AppendLine("  nothing fits");
        }
        else
        {
            DeliverAt(index);
        }
    }

    private void Drop(string[] filter)
    {
        var all = filter is ["all", ..];
        for (var i = Find(all ? filter[1..] : filter); i >= 0; i = all ? Find(filter[1..]) : -1)
        {
            _out.AppendLine(
                $"  lost: n{_waiting[i].From} > n{_waiting[i].Message.To} {Text(_waiting[i].Message.Message)}"
            );
            _waiting.RemoveAt(i);
        }
    }

    private int Find(string[] filter) =>
        _waiting.FindIndex(w =>
            filter.All(f =>
                f switch
                {
                    "within" => w.From == w.Message.To,
                    _ when f.Contains('>') => f == $"n{w.From}>n{w.Message.To}"
                        || f == $"n{w.From}>"
                        || f == $">n{w.Message.To}",
                    _ => w.Message.Message.GetType().Name == f,
                }
            )
        );

    private void DeliverAt(int index)
    {
        var (from, outgoing) = _waiting[index];
        _waiting.RemoveAt(index);
        if (_hosts.TryGetValue(outgoing.To.Value, out var host))
        {
            Into(host, from, outgoing.Role, outgoing.Message);
        }
        else
        {
            _out.AppendLine($"  n{from} > n{outgoing.To}.{outgoing.Role} {Text(outgoing.Message)} (never started)");
        }
    }

    private void Into(Host host, MemberId from, Role role, Message message)
    {
        _out.AppendLine($"  n{from} > n{host.Id}.{role} {Text(message)}{(host.Up ? "" : " (down)")}");
        host.Receive(role, from, message, Now);
    }

    /// <summary>Prints the effects of a step, and queues its messages.</summary>
    private void OnOutput(Host host, RoleOutput ready)
    {
        foreach (var record in ready.RecordsToWrite)
        {
            _out.AppendLine($"    disk: {Text(record)}");
        }

        // The reports of journal positions would bury the story of each script. JournalPositionsTests covers them.
        foreach (var message in ready.MessagesToSend.Where(o => o.Message is not JournalReport))
        {
            _waiting.Add((host.Id, message));
        }

        foreach (var chosen in ready.ValuesToApply)
        {
            var isVoid = chosen.Value.Next is not null && chosen.Next is null;
            _out.AppendLine($"    n{host.Id} applies {chosen.Slot} {Text(chosen.Value)}{(isVoid ? " (void)" : "")}");
        }

        MoveSnapshots(host, ready);
        if (ready.Stop != StopReason.None)
        {
            _out.AppendLine($"    n{host.Id} stops for good: {ready.Stop}");
        }
    }

    private void State()
    {
        foreach (var host in _hosts.Values)
        {
            var proposer = host.Roles.Proposer;
            var acceptor = host.Roles.Acceptor;
            _out.AppendLine(
                host.Up
                    ? $"  n{host.Id} {proposer.Phase} {proposer.Ballot} promised {acceptor.Promised} chosen "
                        + $"{acceptor.Chosen} applied {host.Roles.Learner.LastDeliveredSlot}"
                    : $"  n{host.Id} down"
            );
        }

        _out.AppendLine($"  {_waiting.Count} messages wait");
    }
}
