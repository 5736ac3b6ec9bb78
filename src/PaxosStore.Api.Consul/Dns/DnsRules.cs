using System.Buffers.Binary;
using System.Text;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>
/// The DNS settings in an agent's files. In Consul each host has its own, and here the members write the answers. So
/// the agent sends these with each query. They only shape the answer, and grant no access.
/// </summary>
internal sealed record DnsRules
{
    // One byte of switches and two TTLs, in which a negative number means none. The domain follows.
    private const int HeadBytes = 1 + sizeof(int) + sizeof(int);
    private const int OnlyPassingBit = 1;
    private const int TruncationBit = 2;

    /// <summary>Gets the rules that leave everything to the member.</summary>
    internal static DnsRules None { get; } = new();

    internal string? Domain { get; init; }

    internal bool OnlyPassing { get; init; }

    internal bool MarksTruncation { get; init; }

    internal TimeSpan? NodeTtl { get; init; }

    internal TimeSpan? ServiceTtl { get; init; }

    /// <exception cref="FormatException">The bytes are no rules.</exception>
    internal static DnsRules Parse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeadBytes)
        {
            throw new FormatException("an agent's rules end early");
        }

        return new DnsRules
        {
            OnlyPassing = (bytes[0] & OnlyPassingBit) != 0,
            MarksTruncation = (bytes[0] & TruncationBit) != 0,
            NodeTtl = ReadTtl(bytes[1..]),
            ServiceTtl = ReadTtl(bytes[(1 + sizeof(int))..]),
            Domain =
                bytes.Length == HeadBytes
                    ? null
                    : DnsValues.ParseDomain(Encoding.ASCII.GetString(bytes[HeadBytes..]))
                        ?? throw new FormatException("an agent's domain is invalid"),
        };

        static TimeSpan? ReadTtl(ReadOnlySpan<byte> at) =>
            BinaryPrimitives.ReadInt32BigEndian(at) is >= 0 and var seconds ? TimeSpan.FromSeconds(seconds) : null;
    }

    internal byte[] Encode()
    {
        byte[] bytes = [.. new byte[HeadBytes], .. Encoding.ASCII.GetBytes(Domain ?? "")];
        bytes[0] = (byte)((OnlyPassing ? OnlyPassingBit : 0) | (MarksTruncation ? TruncationBit : 0));
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(1), (int?)NodeTtl?.TotalSeconds ?? -1);
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(1 + sizeof(int)), (int?)ServiceTtl?.TotalSeconds ?? -1);
        return bytes;
    }

    internal ConsulOptions ApplyTo(ConsulOptions member) =>
        member with
        {
            Domain = Domain ?? member.Domain,
            DnsOnlyPassing = OnlyPassing || member.DnsOnlyPassing,
            DnsMarksTruncation = MarksTruncation || member.DnsMarksTruncation,
            NodeTtl = NodeTtl ?? member.NodeTtl,
            ServiceTtl = ServiceTtl ?? member.ServiceTtl,
        };
}
