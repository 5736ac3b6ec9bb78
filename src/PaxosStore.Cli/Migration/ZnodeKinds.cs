using System.IO.Compression;
using PaxosStore.Formats.ZooKeeper;

namespace PaxosStore.Cli.Migration;

/// <summary>How a znode ends. The default is a persistent znode.</summary>
/// <param name="IsContainer">Whether it ends after its last child.</param>
/// <param name="TtlMs">Its time to live, or 0.</param>
internal readonly record struct ZnodeKind(bool IsContainer, long TtlMs);

/// <summary>
/// Reads the kinds of znodes from ZooKeeper's snapshots and logs, because its protocol hides them. A kind never
/// changes, so the record of a znode's creation is enough, and nothing is replayed.
/// </summary>
internal sealed class ZnodeKinds
{
    private const int SnapshotMagic = 0x5A_4B_53_4E;
    private const int LogMagic = 0x5A_4B_4C_47;
    private const long TtlMask = (1L << 40) - 1;

    private readonly Dictionary<(string Path, long Czxid), ZnodeKind> _kinds = [];

    /// <summary>Reads all files, because an older one covers for one that is still being written.</summary>
    /// <exception cref="CtlException">A directory has no such files.</exception>
    internal static ZnodeKinds Read(IEnumerable<string> directories)
    {
        var kinds = new ZnodeKinds();
        foreach (var directory in directories)
        {
            string[] files =
            [
                .. Directory.GetFiles(directory, "snapshot.*", SearchOption.AllDirectories),
                .. Directory.GetFiles(directory, "log.*", SearchOption.AllDirectories),
            ];
            if (files.Length == 0)
            {
                throw new CtlException(
                    $"{directory} has no snapshots or logs: specify ZooKeeper's dataDir and dataLogDir"
                );
            }

            Array.ForEach(files, kinds.ReadFile);
        }

        return kinds;
    }

    /// <summary>Returns the kind of a znode, or null if the files do not have its creation.</summary>
    internal ZnodeKind? Find(string path, long czxid) =>
        czxid == 0 ? default(ZnodeKind)
        : _kinds.TryGetValue((path, czxid), out var kind) ? kind
        : null;

    private static ReadOnlyMemory<byte> Load(string file)
    {
        using var stream = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using Stream source = file.EndsWith(".gz", StringComparison.Ordinal)
            ? new GZipStream(stream, CompressionMode.Decompress)
            : stream;
        using var content = new MemoryStream();
        source.CopyTo(content);
        return content.GetBuffer().AsMemory(0, (int)content.Length);
    }

    private void ReadFile(string file)
    {
        try
        {
            var reader = new JuteReader(Load(file));
            var (magic, _, _) = (reader.Int(), reader.Int(), reader.Long());
            if (magic == SnapshotMagic)
            {
                ReadSnapshot(reader);
            }
            else if (magic == LogMagic)
            {
                ReadLog(reader);
            }
        }
        catch (Exception e) when (e is FormatException or InvalidDataException)
        {
            // A running server's newest files are incomplete, so keep the part that was readable. This hides no loss,
            // because the migration fails later for a znode that no file has described.
        }
    }

    private void ReadSnapshot(JuteReader reader)
    {
        reader.Vector(static context => (context.Long(), context.Int()));
        reader.Vector(static cached => (cached.Long(), cached.Acl()));
        while (reader.Text() is not "/" and var path)
        {
            var (_, _, czxid) = (reader.Buffer(), reader.Long(), reader.Long());
            _ = (reader.Long(), reader.Long(), reader.Long(), reader.Int(), reader.Int(), reader.Int());
            var (owner, _) = (reader.Long(), reader.Long());

            // In place of a session, the owner marks a container or holds a time to live.
            var hasTtl = (owner & ~TtlMask) == 0xFFL << 56;
            _kinds[(path, czxid)] = new ZnodeKind(owner == long.MinValue, hasTtl ? owner & TtlMask : 0);
        }
    }

    private void ReadLog(JuteReader reader)
    {
        // Each record has a checksum, a length and an end mark. The file ends with zeros.
        while (reader.Remaining > 0 && (reader.Long(), reader.Buffer()) is (_, { IsEmpty: false } bytes))
        {
            reader.Bool();
            var record = new JuteReader(bytes);
            var (_, _, zxid, _) = (record.Long(), record.Int(), record.Long(), record.Long());
            ReadTransaction((OpCode)record.Int(), record, zxid);
        }
    }

    private void ReadTransaction(OpCode type, JuteReader body, long zxid)
    {
        if (type == OpCode.Multi)
        {
            foreach (var (inner, bytes) in body.Vector(static part => ((OpCode)part.Int(), part.Buffer() ?? default)))
            {
                ReadTransaction(inner, new JuteReader(bytes), zxid);
            }
        }
        else if (type is OpCode.Create or OpCode.Create2 or OpCode.CreateContainer or OpCode.CreateTtl)
        {
            var (path, _, _) = (body.Text(), body.Buffer(), body.Acl());
            var (_, ttlMs) = type == OpCode.CreateTtl ? (body.Int(), body.Long()) : (0, 0);
            _kinds[(path, zxid)] = new ZnodeKind(type == OpCode.CreateContainer, ttlMs);
        }
    }
}
