namespace PaxosStore.AkkaNet.Downing;

/// <summary>What the process at an address says about itself. It travels as text, which needs no serializer.</summary>
/// <param name="Node">Its name, which tells it from its predecessor at that address.</param>
/// <param name="IsMember">Whether it belongs to a cluster, or else still looks for one or has left.</param>
internal sealed record ProbeReply(string Node, bool IsMember)
{
    /// <summary>The message that asks for a reply.</summary>
    public const string Request = "probe";

    /// <summary>Returns null for any other text.</summary>
    public static ProbeReply? Parse(string text) =>
        text.Split(' ') switch
        {
            ["member", var node] => new ProbeReply(node, IsMember: true),
            ["outsider", var node] => new ProbeReply(node, IsMember: false),
            _ => null,
        };

    public override string ToString() => $"{(IsMember ? "member" : "outsider")} {Node}";
}
