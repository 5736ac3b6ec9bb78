using System.Diagnostics;

namespace PaxosStore.Simulator.Exploring;

/// <summary>The result of an exploration.</summary>
/// <param name="States">Number of different states reached.</param>
/// <param name="Transitions">Number of steps between them.</param>
/// <param name="Depth">Steps from the beginning to the farthest state.</param>
/// <param name="Complete">
/// Whether the exploration reached every state within the bounds, and tried every step in each.
/// </param>
/// <param name="Violation">The broken invariant, if any.</param>
/// <param name="Trace">The shortest path to the violation.</param>
internal sealed record Exploration(
    long States,
    long Transitions,
    int Depth,
    bool Complete,
    ViolationException? Violation,
    IReadOnlyList<string> Trace
);

/// <summary>
/// Explores all states within the bounds, breadth first. States are identified by a 128-bit hash; the probability of a
/// collision among 10⁸ states is below 10⁻²².
/// </summary>
internal sealed class Explorer(Bounds bounds, Defects defects)
{
    private readonly World _world = new(bounds, defects.Rules);
    private readonly Visited _visited = new();

    // For each state, in the order of discovery: its predecessor and the transition from that predecessor.
    private readonly Chunks<ulong> _origins = new(1);
    private long _beginnings;
    private long _transitions;
    private int _depth;

    /// <summary>Gets the callback for periodic progress messages.</summary>
    public Action<string>? Progress { get; init; }

    public string Sizes => _world.Sizes;

    /// <summary>If set, collects <see cref="World.Result"/> of every state.</summary>
    public HashSet<string>? Results { get; init; }

    public Exploration Run()
    {
        var level = new Chunks<int>(_world.Width);
        foreach (var first in _world.Begin())
        {
            Add(first, level, level.Count, default);
        }

        _beginnings = level.Count;
        var clock = Stopwatch.StartNew();
        try
        {
            for (long from = 0; level.Count > 0 && _visited.Count < bounds.MaxStates; _depth++)
            {
                var next = new Chunks<int>(_world.Width);
                var width = level.Count;
                Expand(level, from, next, clock);
                from += width;
                level = next;
            }

            return new Exploration(_visited.Count, _transitions, _depth - 1, level.Count == 0, null, []);
        }
        catch (Found found)
        {
            return new Exploration(
                _visited.Count,
                _transitions,
                _depth + 1,
                false,
                found.Violation,
                Replay(found.From, found.Last)
            );
        }
    }

    private void Expand(Chunks<int> level, long first, Chunks<int> next, Stopwatch clock)
    {
        var possibleTransitions = new List<Transition>();
        Span<int> state = stackalloc int[_world.Width];
        for (long i = 0; i < level.Count && _visited.Count < bounds.MaxStates; i++)
        {
            _world.Possible(level[i], possibleTransitions);
            foreach (var transition in possibleTransitions)
            {
                level[i].CopyTo(state);
                try
                {
                    _world.Do(state, transition);
                }
                catch (ViolationException x)
                {
                    throw new Found(x, first + i, transition);
                }

                _transitions++;
                Add(state, next, first + i, transition);
            }

            if ((i & 0xFFFF) == 0 && clock.Elapsed > TimeSpan.FromSeconds(10))
            {
                Report(level.Count - i, clock);
            }
        }
    }

    private void Report(long left, Stopwatch clock)
    {
        clock.Restart();
        Progress?.Invoke(
            $"depth {_depth}: {_visited.Count:N0} states, {_transitions:N0} transitions; {left:N0} states to "
                + $"expand at this depth; {Sizes}"
        );
    }

    private void Add(ReadOnlySpan<int> state, Chunks<int> level, long origin, Transition transition)
    {
        if (!_visited.Add(state))
        {
            return;
        }

        Results?.Add(_world.Result(state));
        level.Add(state);
        _origins.Add([((ulong)origin << 32) | transition.Packed]);
    }

    /// <summary>Replays the path to a state plus one more step, and returns the trace.</summary>
    private List<string> Replay(long last, Transition transition)
    {
        var path = new Stack<Transition>([transition]);
        for (; last >= _beginnings; last = (long)(_origins[last][0] >> 32))
        {
            path.Push(Transition.Unpack((uint)_origins[last][0]));
        }

        var trace = new List<string>();
        var state = _world.Begin().ElementAt((int)last);
        _world.TraceLine = trace.Add;
        foreach (var step in path)
        {
            try
            {
                _world.Do(state, step);
            }
            catch (ViolationException x)
            {
                trace.Add($"  {x.Message}");
            }
        }

        _world.TraceLine = null;
        return trace;
    }

    private sealed class Found(ViolationException violation, long from, Transition last) : Exception
    {
        public ViolationException Violation { get; } = violation;

        public long From { get; } = from;

        public Transition Last { get; } = last;
    }
}
