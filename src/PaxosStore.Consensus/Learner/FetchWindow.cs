namespace PaxosStore.Consensus;

/// <summary>
/// Decides how many pieces of a snapshot a learner may request or hold. A fixed window would either leave a long, fast
/// link mostly idle, or queue so much on a slow one that the leader's new values wait behind it. So the window grows
/// while the replies are about as quick as the quickest one, and shrinks when they queue up (as in TCP Vegas).
/// </summary>
internal sealed class FetchWindow
{
    private const int MaxInitialPieces = 16;
    private const int MaxPieces = 64;

    private readonly int _min;
    private readonly int _max;
    private TimeSpan _quickest = TimeSpan.MaxValue;

    /// <param name="options">
    /// The limits. The window starts at half of the pipeline's bytes, and stays within half of the backlog's.
    /// </param>
    /// <param name="pieceBytes">The size of a piece.</param>
    public FetchWindow(PaxosOptions options, int pieceBytes)
    {
        pieceBytes = Math.Max(pieceBytes, 1);
        Pieces = _min = Math.Clamp(options.PipelineBytes / 2 / pieceBytes, 1, MaxInitialPieces);
        _max = Math.Clamp(options.BacklogBytes / 2 / pieceBytes, _min, MaxPieces);
    }

    public int Pieces { get; private set; }

    /// <param name="latency">The time from the request for a piece to its arrival.</param>
    public void OnReply(TimeSpan latency)
    {
        // The quickest reply can't show that nothing queues, so it changes nothing.
        if (latency < _quickest)
        {
            _quickest = latency;
        }
        else if (latency < _quickest * 1.25)
        {
            Pieces = Math.Min(Pieces + 1, _max);
        }
        else if (latency > _quickest * 1.5)
        {
            Pieces = Math.Max(Pieces - 1, _min);
        }
    }
}
