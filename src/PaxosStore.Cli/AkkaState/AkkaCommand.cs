using System.CommandLine;
using PaxosStore.AkkaNet;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.AkkaState;

/// <summary>Shows what the package PaxosStore.Akka keeps in the store.</summary>
internal static class AkkaCommand
{
    internal const string PrefixHint = "if the application sets akka.paxos-store.key-prefix, pass it as --key-prefix";

    private const string DefaultPrefix = "akka/";

    private const string Details = """
        Examples:
          paxosctl akka
          paxosctl akka shop --key-prefix staging/akka/ --write-out json
          paxosctl akka --events subscriptions/ann --limit 10

        A node's name is its address and its UID, so a restarted process is another node. Its state is one of:
          running       it has a session, and is in the record of the survivors, if the cluster keeps one
          stopping      it is in its graceful shutdown
          no session    it is in the record, but has crashed or lost the store
          not recorded  it is joining, or belongs to a second cluster
          downed        the record excludes it, and it has not stopped yet

        Only singletons and shards with a lease appear. WithPaxosClustering and WithPaxosFailover give each one.

        Events appear as their serializer has written them: JSON as text, and other bytes as \xNN, or as Base64 in JSON.
        """;

    private static readonly Argument<string?> SystemName = Symbols.OptionalOperand(
        "SYSTEM",
        "Only the ActorSystem of this name. With --events, its persistence.application-name, if it sets one."
    );

    // Unlike other texts, it may be empty.
    private static readonly Option<string> KeyPrefix = new("--key-prefix")
    {
        Description = $"The application's akka.paxos-store.key-prefix (default {DefaultPrefix}).",
        HelpName = "PREFIX",
    };

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "akka",
            "Show the nodes, singletons and shards of Akka.NET clusters, or an entity's events.",
            RunAsync,
            [SystemName, KeyPrefix, EventListing.Id, .. EventListing.Options],
            Details
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var layout = new KeyLayout(context.Get(KeyPrefix) ?? DefaultPrefix);
        var id = context.Get(EventListing.Id);
        if (id is null && EventListing.HasOptions(context))
        {
            var names = string.Join(", ", EventListing.Options.Select(option => option.Name));
            throw new UsageException($"{names} apply only with {EventListing.Id.Name}");
        }

        try
        {
            await (
                id is null
                    ? ClusterListing.PrintAsync(context, layout, context.Get(SystemName))
                    : EventListing.PrintAsync(context, layout, context.Get(SystemName), id)
            );
            return Ctl.Success;
        }
        catch (InvalidDataException e)
        {
            throw new CtlException(e.Message);
        }
    }
}
