using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>
/// Shortens a response to what the client can receive. Like Consul, by default without the truncation flag: any subset
/// of the instances is a valid answer, and HAProxy discards truncated ones.
/// </summary>
internal static class DnsSizeLimit
{
    private const int ClassicUdpAnswers = 3;

    // A compression pointer has 14 bits, and the DNS library does not check for overflow. Longer responses omit
    // additional records, whose new names could be beyond the range of a pointer.
    private const int MaxCompressedBytes = (1 << 14) - 1;

    internal static ZoneRecords Trim(ZoneRecords records, DnsQuery query)
    {
        var name = query.Question.Name;
        var maxBytes = query.MaxReplyBytes;
        var listsInstances =
            records.Answers is [AddressRecordBase or SrvRecord, .., { RecordType: not RecordType.Txt }];
        var maxAnswers = maxBytes == DnsWire.ClassicUdpBytes && listsInstances ? ClassicUdpAnswers : int.MaxValue;
        var fullSize = new MessageSize(name).Add([.. records.Answers, .. records.Additional]);
        if (records.Answers.Count <= maxAnswers && fullSize <= Math.Min(maxBytes, MaxCompressedBytes))
        {
            return records;
        }

        // Of the additional records, only the addresses of the remaining SRV targets stay.
        var glue = records
            .Additional.OfType<AddressRecordBase>()
            .DistinctBy(record => record.Name)
            .ToDictionary(record => record.Name);
        var kept = new ZoneRecords([], []);
        var size = new MessageSize(name);
        var keptBytes = 0;
        foreach (var answer in records.Answers.Take(maxAnswers))
        {
            DnsRecordBase[] extra =
                answer is SrvRecord server && glue.Remove(server.Target, out var address) ? [address] : [];
            var bytes = size.Add([answer, .. extra]);
            if (bytes > maxBytes)
            {
                break;
            }

            keptBytes = bytes;
            kept.Answers.Add(answer);
            kept.Additional.AddRange(extra);
        }

        // If not even one record fits, the reply gets the truncation flag, and the client retries over TCP.
        if (kept.Answers.Count == 0 && query.Protocol == TransportProtocol.Udp)
        {
            kept.Answers.AddRange(records.Answers.Take(1));
        }

        return keptBytes <= MaxCompressedBytes ? kept : kept with { Additional = [] };
    }

    /// <summary>Computes the encoded size of a response, which the library does not expose.</summary>
    private sealed class MessageSize
    {
        private const int PointerBytes = 2;
        private const int RecordHeaderBytes = 10;

        // The message header, the question's type and class, and the EDNS record.
        private const int OverheadBytes = 12 + 4 + 11;

        private readonly HashSet<DomainName> _writtenNames = [];
        private int _bytes;

        public MessageSize(DomainName question) => _bytes = OverheadBytes + Compress(question);

        /// <summary>Adds records and returns the new size.</summary>
        public int Add(DnsRecordBase[] records)
        {
            _bytes += records.Sum(record => Compress(record.Name) + RecordHeaderBytes + DataSize(record));
            return _bytes;
        }

        private int DataSize(DnsRecordBase record) =>
            record switch
            {
                ARecord => 4,
                AaaaRecord => 16,
                SrvRecord server => 6 + server.Target.Labels.Sum(label => 1 + label.Length) + 1,
                CNameRecord alias => Compress(alias.CanonicalName),
                NsRecord server => Compress(server.NameServer),
                SoaRecord soa => 20 + Compress(soa.MasterName) + Compress(soa.ResponsibleName),
                _ => ((UnknownRecord)record).RecordData.Length,
            };

        private int Compress(DomainName name)
        {
            if (name.LabelCount == 0)
            {
                return 1;
            }

            return _writtenNames.Add(name) ? 1 + name.Labels[0].Length + Compress(name.GetParentName()) : PointerBytes;
        }
    }
}
