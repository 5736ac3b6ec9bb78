using System.Net;
using System.Text;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>A client's question, and the form that the reply must have.</summary>
/// <remarks>
/// The DNS library decodes names and texts as ASCII, and so turns other bytes into question marks. Therefore the
/// question keeps its bytes, and the reply of another server is relayed without being decoded.
/// </remarks>
internal sealed class DnsQuery
{
    private const int MaxUdpBytes = 65_000;

    // An agent needs an EDNS record for its options, also if its client has sent none. It then states this buffer
    // size, and gets a reply without EDNS that it can relay as it is.
    private const ushort NoEdns = 0;

    private readonly byte[] _question;
    private readonly DnsMessage _message;

    private DnsQuery(byte[] question, DnsMessage message, TransportProtocol protocol, IPAddress client)
    {
        _question = question;
        _message = message;
        Protocol = protocol;
        Client = client;
        if (message.EDnsOptions is not { } edns)
        {
            return;
        }

        if (edns.Options.Find(option => option.Type == AgentProtocol.DnsTokenOption) is UnknownOption token)
        {
            TokenDigest = Encoding.ASCII.GetString(token.Data ?? []);
        }

        if (edns.Options.Find(option => option.Type == AgentProtocol.DnsRulesOption) is UnknownOption rules)
        {
            Rules = DnsRules.Parse(rules.Data);
        }

        if (TokenDigest is not null || Rules is not null)
        {
            message.IsEDnsEnabled = edns.UdpPayloadSize != NoEdns;
        }

        edns.UdpPayloadSize = (ushort)Math.Clamp((int)edns.UdpPayloadSize, DnsWire.ClassicUdpBytes, MaxUdpBytes);
    }

    internal DnsQuestion Question => _message.Questions[0];

    internal TransportProtocol Protocol { get; }

    internal IPAddress Client { get; }

    /// <summary>The digest of the default token of the agent that asks, or null.</summary>
    internal string? TokenDigest { get; }

    /// <summary>The settings of the agent that asks, or null.</summary>
    internal DnsRules? Rules { get; }

    internal bool HasUnknownEdnsVersion => _message.EDnsOptions is { Version: not 0 };

    /// <summary>The length of the longest reply that the client can receive.</summary>
    internal int MaxReplyBytes =>
        Protocol == TransportProtocol.Udp
            ? _message.EDnsOptions?.UdpPayloadSize ?? DnsWire.ClassicUdpBytes
            : ushort.MaxValue;

    /// <summary>Parses a message that has at least a header.</summary>
    /// <exception cref="FormatException">The message is malformed.</exception>
    internal static DnsQuery Parse(ReadOnlySpan<byte> bytes, TransportProtocol protocol, IPAddress client)
    {
        // The library gets no other records. It would expand each compressed name in them from 2 bytes to 11 KB.
        var (question, edns) = DnsWire.Split(bytes);
        byte[] essence = [.. bytes[..4], 0, 1, 0, 0, 0, 0, 0, (byte)(edns is [] ? 0 : 1), .. question, .. edns];
        try
        {
            return new DnsQuery(question, DnsMessage.Parse(essence), protocol, client);
        }
        catch (Exception e) when (e is ArgumentException or IndexOutOfRangeException or OverflowException)
        {
            throw new FormatException("an EDNS option is invalid", e);
        }
    }

    /// <summary>Creates a query for a name that the answer to this one needs.</summary>
    internal DnsQuery Derive(DnsQuestion question, TransportProtocol protocol) =>
        Parse(DnsWire.Encode(new DnsMessage { IsRecursionDesired = true, Questions = [question] }), protocol, Client);

    internal DnsMessage CreateResponse(ReturnCode code = ReturnCode.NoError)
    {
        var response = _message.CreateResponseInstance();
        response.EDnsOptions?.Version = 0;
        response.ReturnCode = code;
        return response;
    }

    /// <summary>Encodes a response of <see cref="CreateResponse"/>, and truncates it if it is too long.</summary>
    internal byte[] Encode(DnsMessage response)
    {
        var reply = WithQuestion(DnsWire.Encode(response));
        if (reply.Length <= MaxReplyBytes)
        {
            return reply;
        }

        // The client asks again over TCP, and must ignore the records of this reply (RFC 2181, 9).
        var truncated = CreateResponse(response.ReturnCode);
        truncated.IsAuthoritiveAnswer = response.IsAuthoritiveAnswer;
        truncated.IsRecursionAllowed = response.IsRecursionAllowed;
        truncated.IsTruncated = true;
        return WithQuestion(DnsWire.Encode(truncated));
    }

    /// <summary>
    /// Encodes the query for another server, under a random ID. The client's EDNS options stay behind, because they
    /// concern one hop (RFC 6891, 6.1.1), and a recursor must not learn an agent's token.
    /// </summary>
    /// <param name="maxBytes">The longest datagram to ask for.</param>
    /// <param name="options">What an agent tells a member.</param>
    internal byte[] EncodeForServer(int maxBytes, EDnsOptionBase[] options)
    {
        var size = (ushort)Math.Min(_message.EDnsOptions?.UdpPayloadSize ?? NoEdns, maxBytes);
        var message = new DnsMessage
        {
            IsRecursionDesired = _message.IsRecursionDesired,
            IsAuthenticData = _message.IsAuthenticData,
            IsCheckingDisabled = _message.IsCheckingDisabled,
            Questions = [Question],
            EDnsOptions =
                size == NoEdns && options is [] ? null : new(size, options) { IsDnsSecOk = _message.IsDnsSecOk },
        };
        return WithQuestion(DnsWire.Encode(message));
    }

    /// <summary>Turns a server's message into the client's reply. Returns null if it answers something else.</summary>
    /// <param name="sent">The result of <see cref="EncodeForServer"/>.</param>
    /// <param name="message">What the server has sent.</param>
    /// <param name="isCut">Whether the end of the message is lost.</param>
    internal byte[]? Relay(byte[] sent, ReadOnlySpan<byte> message, bool isCut = false)
    {
        if (message.Length < DnsWire.HeaderBytes || !DnsWire.IsReply(message) || !message.StartsWith(sent.AsSpan(0, 2)))
        {
            return null;
        }

        var code = DnsWire.GetCode(message);
        var questions = DnsWire.CountQuestions(message);
        var isTruncated = DnsWire.IsTruncated(message);

        // A server may omit the question from a refusal, or from a truncated reply.
        var isBare = questions == 0 && (isTruncated || code is not (ReturnCode.NoError or ReturnCode.NxDomain));
        if (!isBare && (questions != 1 || !StartsWithQuestion(message[DnsWire.HeaderBytes..])))
        {
            return null;
        }

        if (!isBare && !isCut)
        {
            var id = _message.TransactionID;
            return WithQuestion([(byte)(id >> 8), (byte)id, .. message[2..]]);
        }

        var response = CreateResponse(code);
        response.IsRecursionAllowed = true;
        response.IsTruncated = isTruncated || isCut;
        return Encode(response);
    }

    /// <summary>Some servers change the case of the name.</summary>
    private bool StartsWithQuestion(ReadOnlySpan<byte> body)
    {
        const int TypeAndClassBytes = 4;
        var name = ..(_question.Length - TypeAndClassBytes);
        return body.Length >= _question.Length
            && body[.._question.Length].EndsWith(_question.AsSpan(^TypeAndClassBytes..))
            && Encoding
                .Latin1.GetString(body[name])
                .Equals(Encoding.Latin1.GetString(_question.AsSpan(name)), StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Restores the exact bytes of the question, without which a resolver discards the reply.</summary>
    private byte[] WithQuestion(byte[] message)
    {
        _question.CopyTo(message, DnsWire.HeaderBytes);
        return message;
    }
}
