using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Retired;

/// <summary>Keeps a command out of the log until all voters can decode it.</summary>
public static class Proposal
{
    /// <summary>
    /// Returns the command itself if the cluster has reached its level, and otherwise the command that it has replaced.
    /// So the APIs send only today's commands, also during an upgrade.
    /// </summary>
    /// <exception cref="KvException">The cluster's level has no such command.</exception>
    public static KvCommand Adapt(KvCommand command, KvView view)
    {
        ArgumentNullException.ThrowIfNull(command);
        ArgumentNullException.ThrowIfNull(view);
        var level = view.Cluster.Settings.FeatureLevel;
        if (command.RequiredLevel() <= level)
        {
            return command;
        }

        var older = command switch
        {
            SequenceCommand sequence => sequence with
            {
                Commands = ImmutableArray.CreateRange(sequence.Commands, Adapt, view),
            },
            ComparedCommand compared => compared with { Command = Adapt(compared.Command, view) },
            _ => RetiredCommands.FindPredecessor(command),
        };
        return older is not null && older.RequiredLevel() <= level
            ? older with
            {
                Caller = command.Caller,
                Origin = command.Origin,
            }
            : throw new KvException(KvErrorCode.FeatureLevelTooLow);
    }
}
