using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>A server that runs health checks.</summary>
/// <param name="Member">Its member id.</param>
/// <param name="Since">Revision at which it was entered. A server that lapses and comes back has a newer one.</param>
public readonly record struct CatalogRunner(ulong Member, long Since);

/// <summary>
/// A server offers to run checks. It loses its share when it does not repeat this within <paramref name="Lifetime"/>.
/// </summary>
public sealed record RunnerAliveCommand(ulong Member, TimeSpan Lifetime) : CatalogCommand
{
    internal const byte Tag = 30;

    /// <inheritdoc/>
    public override long AddedBytes() => 0;

    internal static RunnerAliveCommand Read(ref ByteReader reader) =>
        new(reader.Fixed64(), new TimeSpan(reader.Signed()));

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Fixed64(Member).Signed(Lifetime.Ticks);

    internal override KvResult Change(CatalogEdit edit)
    {
        edit.KeepRunner(Member, Lifetime);
        return new DoneResult();
    }
}

/// <summary>What the result of a probe means for the doubt about its check.</summary>
public enum ProbeVerdict : byte
{
    /// <summary>The first runner needs no second one. A doubt ends.</summary>
    Sure = 0,

    /// <summary>The first runner finds the check critical, and asks a second one to probe.</summary>
    Doubt = 1,

    /// <summary>The second runner answers. Its result counts only while the doubt lasts.</summary>
    Second = 2,
}

/// <summary>
/// The result of a probe. It is dropped if the runner has lapsed or the check has changed since the probe began.
/// </summary>
/// <param name="Runner">The server that probed, as it was entered then.</param>
/// <param name="Verdict">What becomes of the doubt.</param>
/// <param name="Result">What the check says from now on.</param>
public sealed record ProbeCommand(CatalogRunner Runner, ProbeVerdict Verdict, CheckStatusCommand Result)
    : CatalogCommand
{
    internal const byte Tag = 31;

    /// <inheritdoc/>
    public override long AddedBytes() => Result.AddedBytes();

    internal static ProbeCommand Read(ref ByteReader reader) =>
        new(
            new CatalogRunner(reader.Fixed64(), reader.Signed()),
            reader.Enum<ProbeVerdict>(),
            reader.Skip(CheckStatusCommand.Tag)
                ? CheckStatusCommand.Read(ref reader)
                : throw ByteReader.Malformed("probe has no result")
        );

    internal override void Write(ByteWriter writer) =>
        Result.Write(writer.Byte(Tag).Fixed64(Runner.Member).Signed(Runner.Since).Byte((byte)Verdict));

    internal override KvResult Change(CatalogEdit edit)
    {
        var counts =
            edit.Keys.Before(CatalogKeys.Runner(Runner.Member))?.CreateRevision == Runner.Since
            && edit.Keys.Before(CatalogKeys.Of(CatalogKeys.Checks, Result.Node, Result.CheckId))?.ModRevision
                == Result.Definition
            && (
                Verdict != ProbeVerdict.Second
                || edit.Keys.Find(CatalogKeys.Of(CatalogKeys.Doubts, Result.Node, Result.CheckId)) is not null
            );
        if (!counts)
        {
            return new DoneResult();
        }

        if (Verdict != ProbeVerdict.Second)
        {
            edit.Doubt(edit.Check(Result.Node, Result.CheckId)!, Verdict == ProbeVerdict.Doubt ? Runner.Member : 0);
        }

        return Result.Change(edit);
    }
}
