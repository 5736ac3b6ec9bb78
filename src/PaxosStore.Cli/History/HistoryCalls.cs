using PaxosStore.Client.Transport;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Cli.History;

/// <summary>The calls of <c>history.proto</c>.</summary>
internal static class HistoryCalls
{
    internal static Task<ChangesReply> GetChangesAsync(this CommandContext context, ChangesRequest request) =>
        context.Client.Connection.CallAsync(
            CallKind.Read,
            request,
            static (member, request, options) => member.History.ChangesAsync(request, options),
            context.Cancellation
        );

    internal static Task<VersionsReply> GetVersionsAsync(this CommandContext context, EntryFilter filter, int limit) =>
        context.Client.Connection.CallAsync(
            CallKind.Read,
            new VersionsRequest { Selection = filter.ToWire(), Limit = limit },
            static (member, request, options) => member.History.VersionsAsync(request, options),
            context.Cancellation
        );

    /// <summary>Reads all pages of a list, at the revision of the first. The last page is empty.</summary>
    internal static async Task<(ListReply LastPage, List<EntryState> Entries)> ListAsync(
        this CommandContext context,
        ListRequest request
    )
    {
        var entries = new List<EntryState>();
        while (true)
        {
            var page = await context.Client.Connection.CallAsync(
                CallKind.Read,
                request,
                static (member, request, options) => member.History.ListAsync(request, options),
                context.Cancellation
            );
            if (page.Entries.Count == 0)
            {
                return (page, entries);
            }

            entries.AddRange(page.Entries.Select(entry => entry.ToState()));
            request = new ListRequest(request) { Revision = page.Revision, After = page.Entries[^1].Name };
        }
    }

    /// <summary>Erases the history, and returns the revision at which it now begins.</summary>
    internal static async Task<long> EraseHistoryAsync(this CommandContext context)
    {
        var reply = await context.Client.Connection.CallAsync(
            CallKind.Write,
            new EraseRequest(),
            static (member, request, options) => member.History.EraseAsync(request, options),
            context.Cancellation
        );
        return reply.Revision;
    }

    /// <summary>Sends one step of a revert, and returns its revision.</summary>
    internal static async Task<long> RevertAsync(this CommandContext context, RevertCommand command)
    {
        var reply = await context.Client.Connection.CallAsync(
            CallKind.Write,
            new RevertRequest
            {
                Znodes = command.Space == KeySpace.Znodes,
                Entries = { command.Steps.Select(step => step.ToWire()) },
            },
            static (member, request, options) => member.History.RevertAsync(request, options),
            context.Cancellation
        );
        return reply.Revision;
    }
}
