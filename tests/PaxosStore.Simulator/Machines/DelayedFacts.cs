using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Carries the <see cref="IRoleFacts"/> between the roles of one process. Each role sees the changes of a fact in
/// order, and each after a delay of its own, up to <see cref="Plan.FactDelay"/>.
/// </summary>
internal sealed class DelayedFacts
{
    private readonly long _maxDelay;
    private readonly Func<long> _now;
    private readonly Counters _counters;
    private readonly SplitMix _random;
    private readonly View[] _views;

    public DelayedFacts(Plan plan, Func<long> now, Counters counters)
    {
        _maxDelay = plan.FactDelay;
        _now = now;
        _counters = counters;
        _random = new SplitMix(Plan.Mix(Plan.Mix(plan.Seed, 12), (ulong)now()));
        _views = [new View(this), new View(this), new View(this)];
    }

    /// <summary>Returns the facts as a role sees them.</summary>
    public IRoleFacts For(Role role) => _views[(int)role];

    public void PublishJournal(JournalStatus status)
    {
        foreach (var view in _views)
        {
            view.JournalFact.Publish(status);
        }
    }

    public void PublishRemoval(bool isRemoved)
    {
        foreach (var view in _views)
        {
            view.RemovalFact.Publish(isRemoved);
        }
    }

    private sealed class View(DelayedFacts owner) : IRoleFacts
    {
        public Fact<JournalStatus> JournalFact { get; } = new(owner, JournalStatus.Initial);

        public Fact<bool> RemovalFact { get; } = new(owner, false);

        public JournalStatus Journal => JournalFact.Read();

        public bool IsRemoved => RemovalFact.Read();
    }

    private sealed class Fact<T>(DelayedFacts owner, T initial)
    {
        private readonly Queue<(long At, T Value)> _underWay = new();
        private T _published = initial;
        private T _seen = initial;

        public void Publish(T value)
        {
            if (!EqualityComparer<T>.Default.Equals(value, _published))
            {
                _published = value;
                _underWay.Enqueue((owner._now() + owner._random.Below((int)owner._maxDelay + 1), value));
            }
        }

        public T Read()
        {
            while (_underWay.TryPeek(out var next) && next.At <= owner._now())
            {
                _seen = _underWay.Dequeue().Value;
            }

            owner._counters.StaleFacts += _underWay.Count > 0 ? 1 : 0;
            return _seen;
        }
    }
}
