using System.Text;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A key in the body of <c>/v1/operator/keys</c>.</summary>
internal sealed record ImportedKey
{
    public string Key { get; set; } = "";
    public byte[] Value { get; set; } = [];
    public ulong Flags { get; set; }
    public long LockIndex { get; set; }

    internal ConsulKvOp ToOp() => new(ConsulVerb.Set, Encoding.UTF8.GetBytes(Key), Value, Flags, LockIndex: LockIndex);
}
