using System.Globalization;
using PaxosStore.Client;
using PaxosStore.Client.Administration;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Connections;

/// <summary>Translates between the names and the IDs of members.</summary>
internal sealed class MemberList(IReadOnlyList<ClusterMember> members)
{
    internal IReadOnlyList<ClusterMember> Members { get; } =
    [.. members.OrderBy(member => member.Name.Length == 0).ThenBy(member => member.Name, StringComparer.Ordinal)];

    /// <summary>Reads the current members. This needs a quorum.</summary>
    internal static async Task<MemberList> ReadAsync(CommandContext context) =>
        new(await context.Client.Members.ListAsync(serializable: false, context.Cancellation));

    /// <summary>Reads the members that one of the endpoints knows. This needs neither a quorum nor a user.</summary>
    internal static async Task<MemberList> ReadLocalAsync(CommandContext context, IEnumerable<Uri> endpoints)
    {
        var client = context.Cluster.ConnectAnonymously(endpoints);
        return new(await client.Members.ListAsync(serializable: true, context.Cancellation));
    }

    /// <summary>Reads the members for their names. If only learners answered, all members show as IDs.</summary>
    internal static async Task<MemberList> ReadNamesAsync(CommandContext context, IEnumerable<MemberProbe> probes)
    {
        Uri[] serving =
        [
            .. probes
                .Where(probe => probe.Status is { IsVoting: true } or { IsReplica: true })
                .Select(probe => probe.Endpoint),
        ];
        try
        {
            return serving.Length > 0 ? await ReadLocalAsync(context, serving) : new([]);
        }
        catch (PaxosStoreException e)
        {
            context.Output.Warn($"warning: the names of the members are unavailable: {e.Reason}");
            return new([]);
        }
    }

    /// <summary>Returns a member's first TCP client URL, or null if it has published none.</summary>
    internal static Uri? GetEndpoint(ClusterMember member) =>
        member.ClientUrls.Select(url => OptionValue.ParseUrl(url.TrimEnd('/'))).FirstOrDefault(url => url is not null);

    /// <summary>Returns a member's name, or its ID if it has no name yet.</summary>
    internal string GetName(ulong id) => Find(id) is { Name: { Length: > 0 } name } ? name : $"{id:x}";

    internal ClusterMember? Find(ulong id) => Members.FirstOrDefault(member => member.Id == id);

    /// <summary>Returns the member with this name or hexadecimal ID, or null.</summary>
    /// <exception cref="CtlException">Several members have the name.</exception>
    private ClusterMember? Find(string nameOrId) =>
        Members.Where(member => member.Name == nameOrId).ToArray() switch
        {
            [] => ParseId(nameOrId) is { } id ? Find(id) : null,
            [var member] => member,
            _ => throw new CtlException(
                $"several members are named {nameOrId}: specify an ID from 'paxosctl member list'"
            ),
        };

    /// <summary>Returns the ID for a name. An unknown ID is left for the cluster to refuse.</summary>
    /// <exception cref="CtlException">The text is neither a member's name nor an ID.</exception>
    internal ulong Resolve(string nameOrId) =>
        Find(nameOrId)?.Id ?? ParseId(nameOrId) ?? throw new CtlException(DescribeUnknown(nameOrId));

    private string DescribeUnknown(string name) =>
        $"no member is named {name}; the members are {string.Join(", ", Members.Select(m => GetName(m.Id)))}";

    private static ulong? ParseId(string text)
    {
        var digits = text.StartsWith("0x", StringComparison.OrdinalIgnoreCase) ? text[2..] : text;
        var isNumber = ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id);
        return isNumber && id != 0 ? id : null;
    }
}
