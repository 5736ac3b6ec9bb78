using System.Text;

namespace PaxosStore.Kv.Primitives;

/// <summary>The way in which a change reached the store, or the reason why the store made it.</summary>
public enum ChangeSource : byte
{
    /// <summary>A client of the etcd API, which includes <c>paxosctl</c>.</summary>
    Etcd = 0,

    /// <summary>A client of the Consul API.</summary>
    Consul = 1,

    /// <summary>A client of the ZooKeeper API.</summary>
    ZooKeeper = 2,

    /// <summary>A visitor of the dashboard.</summary>
    Dashboard = 3,

    /// <summary>A member on its own behalf, such as the runner of a health check.</summary>
    Member = 4,

    /// <summary>An etcd lease expired.</summary>
    LeaseExpiry = 5,

    /// <summary>A Consul or ZooKeeper session expired.</summary>
    SessionExpiry = 6,

    /// <summary>The timer of a check, a lock delay, a container or a TTL node ran out.</summary>
    TimerExpiry = 7,

    /// <summary>A client of the HTTP facade.</summary>
    Http = 8,
}

/// <summary>
/// The client or the cause behind a revision. It informs people; no permission and no result depends on it.
/// </summary>
public sealed record Author
{
    /// <summary>The characters of a user name that an author keeps.</summary>
    public const int MaxUserLength = 128;

    private const int MaxAddressLength = 64;

    private readonly string _user;

    /// <summary>Creates an author. Clients choose their names, so a long one is shortened.</summary>
    public Author(ChangeSource source, string user = "", string address = "")
    {
        ArgumentNullException.ThrowIfNull(user);
        ArgumentNullException.ThrowIfNull(address);
        Source = source;
        _user = Clip(user, MaxUserLength);
        Sender = Clip(address, MaxAddressLength);
    }

    /// <summary>Gets the API or the cause.</summary>
    public ChangeSource Source { get; }

    /// <summary>Gets the user, or an empty string if the client had no name.</summary>
    public string User => EndOfAddress < 0 ? _user : Sender[(EndOfAddress + 1)..];

    /// <summary>Gets the client's IP address, or an empty string.</summary>
    public string Address => EndOfAddress < 0 ? Sender : Sender[..EndOfAddress];

    /// <summary>
    /// Gets the name by which fair queues and tables count a client that is no user of the store: its address, and
    /// after a space the name of <see cref="OfWebCaller"/>.
    /// </summary>
    public string Sender { get; }

    /// <summary>Gets the API or the cause in words.</summary>
    public string SourceName =>
        Source switch
        {
            ChangeSource.Etcd => "etcd",
            ChangeSource.Consul => "consul",
            ChangeSource.ZooKeeper => "zookeeper",
            ChangeSource.Http => "http",
            ChangeSource.Dashboard => "dashboard",
            ChangeSource.Member => "member",
            ChangeSource.LeaseExpiry => "lease expired",
            ChangeSource.SessionExpiry => "session expired",
            _ => "timer expired",
        };

    /// <summary>Gets the memory of this author. Those without a name or an address are too few to count.</summary>
    internal long Bytes => _user.Length + Sender.Length is > 0 and var length ? Costs.AuthorBytes + (2L * length) : 0;

    private int EndOfAddress => Source == ChangeSource.Http ? Sender.IndexOf(' ', StringComparison.Ordinal) : -1;

    /// <summary>Returns a caller whom a web application has signed in, and whose name <see cref="As"/> keeps.</summary>
    /// <remarks>
    /// All such callers borrow one user of the store, and behind a proxy they have one address too. The name is stored
    /// with the address, where every feature level keeps it in the history and gives it a share of its own.
    /// </remarks>
    public static Author OfWebCaller(string name, string address) =>
        new(ChangeSource.Http, address: $"{address} {string.Concat(name.Select(c => char.IsControl(c) ? '?' : c))}");

    /// <summary>Returns the same client under another name.</summary>
    public Author As(string user) => user == _user ? this : new Author(Source, user, Sender);

    internal static Author Read(ref ByteReader reader)
    {
        var source = reader.Enum<ChangeSource>();
        var (user, address) = (reader.Text(), reader.Text());
        return user.Length <= MaxUserLength && address.Length <= MaxAddressLength
            ? new Author(source, user, address)
            : throw ByteReader.Malformed("author is too long");
    }

    internal void Write(ByteWriter writer) => writer.Byte((byte)Source).Text(_user).Text(Sender);

    private static string Clip(string text, int maxLength)
    {
        text = text.Length > maxLength ? text[..maxLength] : text;

        // The cut may have split a surrogate pair, and the log's strict UTF-8 encoder would throw on the remaining
        // half. This round trip replaces it with U+FFFD.
        return text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF')
            ? Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text))
            : text;
    }
}
