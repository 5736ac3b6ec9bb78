using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Users;

/// <summary>Renews tokens that were used, and ignores unknown ones. Only members send it.</summary>
public sealed record TouchTokensCommand(ImmutableArray<string> TokenIds) : AuthCommand
{
    internal const byte Tag = 22;

    /// <inheritdoc/>
    public override bool IsRenewal() => true;

    internal override bool RunsWhenRetired => true;

    internal static TouchTokensCommand Read(ref ByteReader reader) => new(reader.Texts());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Texts(TokenIds);

    internal override KvErrorCode Change(ref AuthState auth, TimeSpan now)
    {
        foreach (var id in TokenIds)
        {
            if (auth.Tokens.Find(id) is { } token)
            {
                auth = auth.WithToken(id, token with { Deadline = KeyLeases.After(now, token.TtlSeconds) });
            }
        }

        return KvErrorCode.None;
    }
}
