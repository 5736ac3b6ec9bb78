using PaxosStore.Cli.Snapshots;
using PaxosStore.Formats;
using PaxosStore.Node;
using PaxosStore.Node.Startup;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that read the log of a stopped node.</summary>
internal static class LogCommands
{
    internal static async Task<int> ListAsync(Session session)
    {
        var log = await ReadAsync(session);
        var table = new Table("slot", "status", "bytes", "commands");
        foreach (var entry in log.Entries)
        {
            var status = entry.Slot <= log.ChosenSlot ? "chosen" : "voted";
            table.Add(entry.Slot, status, entry.Commands.Sum(command => (long)command.Length), entry.Describe());
        }

        await session.Terminal.Output.WriteAsync(table.Render(session.Json, single: false));
        return Ctl.Success;
    }

    internal static async Task<int> ExportAsync(Session session)
    {
        var file = Path.GetFullPath(session.Operand(0));
        if (Path.Exists(file))
        {
            throw new CtlException($"{file} exists: choose another name");
        }

        var log = await ReadAsync(session);
        if (log.LastSlot == 0)
        {
            throw new CtlException("there is no log entry to export: restore a backup instead");
        }

        if (log.LastSlot < session.GetNumberOption("slot", 0, 0, long.MaxValue))
        {
            throw new CtlException(
                $"the log ends at slot {log.LastSlot}: choose that slot or another member's directory"
            );
        }

        if (log.LastSlot > log.ChosenSlot)
        {
            await session.WarnAsync(
                $"warning: slots after {log.ChosenSlot} may contain writes that were reported as failed"
            );
        }

        using var backup = TranslateErrors(() => log.Export(session.Cancellation));
        var part = file + ".part";
        try
        {
            await using (var target = Durable.Create(part))
            {
                foreach (var chunk in backup.Chunks())
                {
                    await target.WriteAsync(chunk, session.Cancellation);
                }

                Durable.Flush(target);
            }

            // Opening the file verifies its hash.
            SnapshotFile.Open(part).Dispose();
            Durable.Rename(part, file);
        }
        finally
        {
            File.Delete(part);
        }

        await session.PrintAsync(
            $"{file}: saved the state at slot {log.LastSlot}; restore it with 'paxosctl snapshot restore'"
        );
        return Ctl.Success;
    }

    private static async Task<OfflineLog> ReadAsync(Session session)
    {
        var directory = session.Option("data-dir")
            ?? throw session.Usage("--data-dir is required: a stopped node's directory");
        var through = session.GetNumberOption("slot", long.MaxValue, 0, long.MaxValue);
        var log = TranslateErrors(() => OfflineLog.Read(Path.GetFullPath(directory), through));
        if (log.Damage is { } damage)
        {
            await session.WarnAsync($"warning: the log ends early: {damage}");
        }

        return log;
    }

    private static T TranslateErrors<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (NodeStartupException e)
        {
            throw new CtlException(e.Message);
        }
        catch (FormatException e)
        {
            throw new CtlException($"{e.Message}: use the paxosctl of the version that wrote the directory");
        }
    }
}
