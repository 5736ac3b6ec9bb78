namespace PaxosStore.Consensus;

/// <summary>
/// Decides how many bytes of the log a learner requests at once. One message for each round trip would leave a long,
/// fast link mostly idle, and many would make the leader's new values wait on a slow one. So the size follows the time
/// of a reply, compared with the round trip of a ping.
/// </summary>
internal sealed class FetchSize(PaxosOptions options)
{
    private readonly int _max = Math.Max(options.MessageBytes, options.PipelineBytes);
    private (MemberId Peer, TimeSpan Time) _roundTrip;
    private (MemberId Peer, TimeSpan At) _request;
    private long _bytes = options.MessageBytes;

    /// <summary>Notes a request, and returns its <see cref="Fetch.Bytes"/>.</summary>
    public int OnRequest(MemberId peer, TimeSpan now)
    {
        _bytes = peer == _request.Peer ? _bytes : options.MessageBytes;
        _request = (peer, now);
        return _bytes > options.MessageBytes ? (int)_bytes : 0;
    }

    /// <summary>Takes the round trip from a pong that has overtaken the data.</summary>
    public void OnPong(MemberId from, Pong m, TimeSpan now)
    {
        if (from == _request.Peer && !m.IsOrdered)
        {
            _roundTrip = (from, now - m.SentAt);
        }
    }

    public void OnReply(MemberId from, Entries m, TimeSpan now)
    {
        if (from != _request.Peer || from != _roundTrip.Peer)
        {
            return;
        }

        // A short reply is quick on any link, so it is no reason to ask for more.
        var latency = now - _request.At;
        if (latency < 2 * _roundTrip.Time && Lanes.GetDataBytes(m) > _bytes / 2)
        {
            _bytes = Math.Min(2 * _bytes, _max);
        }
        else if (latency > 4 * _roundTrip.Time)
        {
            _bytes = Math.Max(_bytes / 2, options.MessageBytes);
        }
    }
}
