using System.Globalization;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Finds the member that owns one end of a local connection, through /proc.</summary>
internal static class SocketOwners
{
    /// <summary>Returns the member that connected from <paramref name="port"/>, or null.</summary>
    public static MemberProcess? Of(int port, IEnumerable<MemberProcess> members)
    {
        string[] tables = ["/proc/net/tcp", "/proc/net/tcp6"];
        var link = tables.Select(t => FindInode(t, port)).FirstOrDefault(i => i is not null);
        return link is null ? null : members.FirstOrDefault(n => n.IsRunning && Holds(n.Pid, $"socket:[{link}]"));
    }

    /// <summary>
    /// Returns the inode of a socket. The second column of the table is the local address as hexadecimal host:port, the
    /// tenth the inode.
    /// </summary>
    private static string? FindInode(string table, int port)
    {
        if (!File.Exists(table))
        {
            return null;
        }

        var end = ":" + port.ToString("X4", CultureInfo.InvariantCulture);
        return File.ReadLines(table)
            .Skip(1)
            .Select(l => l.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(c => c.Length > 9 && c[1].EndsWith(end, StringComparison.Ordinal) && c[9] != "0")
            ?[9];
    }

    private static bool Holds(int pid, string socket)
    {
        try
        {
            return Directory.EnumerateFiles($"/proc/{pid}/fd").Any(f => ReadLinkTarget(f) == socket);
        }
        catch (IOException)
        {
            return false; // the process has just ended
        }
    }

    private static string? ReadLinkTarget(string file)
    {
        try
        {
            return File.ResolveLinkTarget(file, returnFinalTarget: false)?.Name;
        }
        catch (IOException)
        {
            return null; // closed in the meantime
        }
    }
}
