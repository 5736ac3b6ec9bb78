using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Decides what a refusal tells a client about its write. A request can run out of memory, or meet a damaged value,
/// after its write was applied. If the error said that nothing happened, the client would write a second time.
/// </summary>
/// <param name="HasWritten">Whether the request has sent a command or a membership change to the log.</param>
internal readonly record struct WriteOutcome(bool HasWritten)
{
    public static WriteOutcome NotSent => default;

    public static WriteOutcome Sent => new(HasWritten: true);

    public KvException Refuse(KvErrorCode code) => new(code, HasWritten ? KvOutcome.Unknown : KvOutcome.DidNotHappen);
}
