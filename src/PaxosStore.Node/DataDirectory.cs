using System.IO.Enumeration;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Storage;
using PaxosStore.Storage;

namespace PaxosStore.Node;

/// <summary>The node's directory with its snapshots and, unless a database keeps it, its journal. One process at a time holds it.</summary>
internal sealed class DataDirectory : IDisposable
{
    private const string Journal = "journal";
    private const string Snapshots = "snapshots";

    private readonly FileStream _lock;
    private readonly DiskSpace _space;

    private DataDirectory(string path, FileStream lockFile) => (Path, _lock, _space) = (path, lockFile, new DiskSpace(path, TimeProvider.System));

    public string Path { get; }
 public int FeatureLevel {get;set;}=1; public void RequireFeatureLevel(int l)=>FeatureLevel=l;

    public string SnapshotPath => System.IO.Path.Combine(Path, Snapshots);

    /// <summary>Bytes on disk of journal and snapshots.</summary>
    public long Bytes => Size(JournalIn(Path)) + Size(SnapshotPath);

    /// <summary>The directory of the journal's files within a node's directory.</summary>
    public static string JournalIn(string path) => System.IO.Path.Combine(path, Journal);

    /// <exception cref="NodeStartupException">The directory is not writable, is in use by another process, or has an old format.</exception>
    public static DataDirectory Open(string path)
    {
        var lockFile = Lock(path);
        if (!File.Exists(System.IO.Path.Combine(path, "journal.db"))) return new DataDirectory(path, lockFile);
        lockFile.Dispose();
        throw new NodeStartupException(
            $"{path} was written by an older version, with its journal in SQLite: start that version on it, save a backup (etcdctl snapshot save), and restore that into an empty directory "
            + "(paxosctl snapshot restore)");
    }

    /// <summary>Whether the disk has room for that many bytes.</summary>
    public bool HasRoom(long bytes) => _space.HasRoom(bytes);

    /// <summary>Moves a damaged journal away. Returns its new path and what can still be read of it.</summary>
    /// <exception cref="NodeStartupException">The journal can't be moved, or its owner's identity is lost too.</exception>
    public (string Aside, RescuedJournal Rescued) SetJournalAside(string reason)
    {
        var journal = JournalIn(Path);
        var rescued = Rescue(journal) ?? throw new NodeStartupException(
            $"the journal in {Path} is damaged ({reason}) and does not even say whose it is. Look at the disk; then remove this member (etcdctl member "
            + "remove), add it anew (etcdctl member add) and start it on an empty directory with --initial-cluster-state existing");
        try
        {
            var number = 1;
            while (Directory.Exists($"{journal}.damaged-{number}")) number++;
            Directory.Move(journal, $"{journal}.damaged-{number}");
            Durable.FlushDirectory(Path);
            return ($"{journal}.damaged-{number}", rescued);
        }
        catch (IOException e)
        {
            throw new NodeStartupException($"the damaged journal in {Path} can't be moved away: {e.Message}");
        }
    }

    public void Dispose() => _lock.Dispose();

    private static RescuedJournal? Rescue(string journal)
    {
        IdentityRecord? identity = null;
        BaseRecord? last = null;
        foreach (var bytes in SegmentLog.Salvage(new SegmentDirectory(journal)))
        {
            foreach (var record in JournalCodec.Decode(bytes.Span).Records)
            {
                if (record is IdentityRecord found) identity = found;
                else if (record is BaseRecord cut) last = cut;
            }
        }

        return identity is null ? null : new RescuedJournal(NodeIdentity.From(identity), last);
    }

    /// <summary>Counts the files in one pass. <see cref="FileInfo.Length"/> would throw when a file disappears meanwhile.</summary>
    private static long Size(string directory) =>
        Directory.Exists(directory) ? new FileSystemEnumerable<long>(directory, (ref FileSystemEntry entry) => entry.Length).Sum() : 0;

    private static FileStream Lock(string path)
    {
        try
        {
            Directory.CreateDirectory(path);
            return new FileStream(System.IO.Path.Combine(path, "LOCK"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (UnauthorizedAccessException e)
        {
            throw new NodeStartupException($"data directory {path} is not writable ({e.Message}): fix its permissions or choose another with --data-dir");
        }
        catch (IOException e)
        {
            throw new NodeStartupException(
                $"data directory {path} is in use by another process or can't be opened ({e.Message}): stop that process or choose another with --data-dir");
        }
    }
}
