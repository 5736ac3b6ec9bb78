using System.Text;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A key with its value and its lock.</summary>
internal sealed class KvPair(ConsulEntry entry)
{
    public long LockIndex => entry.LockIndex;
    public string Key => Encoding.UTF8.GetString(entry.Key.Span);
    public ulong Flags => entry.Flags;

    /// <summary>Null if the value is empty or the operation does not return it.</summary>
    public ReadOnlyMemory<byte>? Value => entry.Value is { IsEmpty: false } ? entry.Value : null;

    [OmitEmpty]
    public string Session => ConsulIds.FormatSession(entry.Session);
    public long CreateIndex => entry.CreateRevision;
    public long ModifyIndex => entry.ModRevision;
}

/// <summary>A key in the body of <c>/v1/operator/keys</c>.</summary>
internal sealed record ImportedKey
{
    public string Key { get; set; } = "";
    public byte[] Value { get; set; } = [];
    public ulong Flags { get; set; }
    public long LockIndex { get; set; }

    internal ConsulKvOp ToOp() => new(ConsulVerb.Set, Encoding.UTF8.GetBytes(Key), Value, Flags, LockIndex: LockIndex);
}
