using System.Data;
using System.Data.Common;
using Akka.Actor.Setup;
using Akka.Configuration;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>Changes a member's journal only through one <see cref="IWriterSession"/> at a time.</summary>
/// <remarks>
/// A dropped connection, a restart, a failover, a write without an answer and the loss of the lock all end the session,
/// and the writer opens a new one. It compares the journal's rows with what it knows of them in each new session, and
/// after each write, because an operator can restore a backup without ending any session:
/// <list type="bullet">
/// <item>The last row is the known one: an interrupted write has not arrived, and the writer repeats it.</item>
/// <item>The last row is the current write: it has arrived.</item>
/// <item>The known row or the first is missing: the database has lost commits. The writer goes on, although a start
/// would detect damage. The member closes the gap with a snapshot; see <c>LostFileMonitor</c>.</item>
/// <item>Another process has written the last row, or holds the lock: the member stops.</item>
/// </list>
/// A second process with another database role waits for the lock, because it can't see whether the holder lives.
/// </remarks>
internal sealed class JournalWriter(SqlStorage storage, IWriterSession session, JournalTables tables) : IJournalWriter
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    // Other members that share a SQLite file can write only between two pages of a move.
    private static readonly TimeSpan MoveInterval = TimeSpan.FromMilliseconds(50);

    private readonly SemaphoreSlim _gate = new(1);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _startGate = new();
    private IJournalOwner? _owner;
    private DatabaseStatus _status = new();
    private Task? _started;
    private Func<Task>? _createTable;
    private long _lastWriteAtStart;
    private long _lastWrite;
    private bool _isOpen;
    private FormerRows _former;

    // The rows that the database had at the last comparison. After a loss, they end before the last write.
    private long _firstRow;
    private long _lastRow;

    // The last row that this process has tried to delete. The outcome of that attempt may be unknown.
    private long _mayLackThrough;

    /// <summary>Gets the ID with which this process marks its rows.</summary>
    public string Id { get; } = Guid.NewGuid().ToString("N");

    /// <summary>Gets the journal, or null before <see cref="Begin"/>.</summary>
    public string? PersistenceId { get; private set; }

    /// <summary>Gets the connection for the work that <see cref="AppendAsync"/> runs.</summary>
    public DbConnection Connection => session.Connection;

    public SqlStorage Storage => storage;

    private CancellationToken Stopping => _stopping.Token;

    private bool ShouldMove => _former >= FormerRows.Oldest;

    public (Config Config, ActorSystemSetup Setup) AddPlugin(Config config, ActorSystemSetup setup) =>
        storage.AddPlugin(
            config.WithFallback(ConfigurationFactory.FromResource<SqlStorage>("writer.conf")),
            setup.And(new WriterSetup(this))
        );

    public async Task<DatabaseError?> TryLockAsync(string persistenceId)
    {
        await _gate.WaitAsync(Stopping).ConfigureAwait(false);
        try
        {
            return await TryAsync(() => session.LockAsync(persistenceId)).ConfigureAwait(false);
        }
        finally
        {
            _gate.Release();
        }
    }

    public void Begin(string persistenceId, long lastWrite, IJournalOwner owner)
    {
        _owner = owner;
        _lastWriteAtStart = lastWrite;
        _lastWrite = lastWrite;
        _lastRow = lastWrite;
        PersistenceId = persistenceId;
    }

    /// <summary>
    /// Returns the last write that the member knows of, even if the database has lost it. The first call opens the
    /// first session, and all calls wait for that.
    /// </summary>
    /// <param name="createTable">Creates the table through <see cref="Connection"/>.</param>
    public async Task<long> GetLastWriteAsync(Func<Task> createTable)
    {
        lock (_startGate)
        {
            _createTable = createTable;
            _started ??= Task.Run(StartAsync, Stopping);
        }

        await _started.ConfigureAwait(false);
        return Volatile.Read(ref _lastWrite);
    }

    /// <summary>Completes when a write is durable, however long the database is away.</summary>
    /// <param name="number">The sequence number of the write.</param>
    /// <param name="insert">Commits its row through <see cref="Connection"/>; to the former table if told so.</param>
    public Task AppendAsync(long number, Func<bool, Task> insert) =>
        UseSessionAsync(async () =>
        {
            if (_lastRow != number)
            {
                await insert(_former == FormerRows.All).ConfigureAwait(false);
                session.RequireDurableCommits();
                await CompareAsync().ConfigureAwait(false);
            }

            if (_lastRow != number)
            {
                throw new SessionException($"it has confirmed write {number}, but does not have it", mayPass: true);
            }

            _owner!.OnWritten(number);
            Volatile.Write(ref _lastWrite, number);
        });

    /// <summary>Deletes the writes up to a number. If the database refuses that, the votes go on.</summary>
    public async Task TruncateAsync(long through)
    {
        _owner!.OnTruncating(through, Volatile.Read(ref _lastWrite));
        DbException? refusal = null;
        await UseSessionAsync(DeleteAsync).ConfigureAwait(false);
        if (refusal is not null)
        {
            throw new IOException(refusal.Message, refusal);
        }

        async Task DeleteAsync()
        {
            try
            {
                _mayLackThrough = Math.Max(_mayLackThrough, through);
                await tables.TruncateAsync(Connection, PersistenceId!, _former, through).ConfigureAwait(false);
                session.RequireDurableCommits();
                _firstRow = Math.Max(_firstRow, through + 1);
                Report(_status with { DeletedThrough = Math.Max(through, _status.DeletedThrough) });
            }
            catch (DbException e) when (IsRefusal(e))
            {
                refusal = e;
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _gate.WaitAsync().ConfigureAwait(false);
        session.Dispose();
        _gate.Release();
    }

    private async Task StartAsync()
    {
        await UseSessionAsync(CheckAsync).ConfigureAwait(false);
        _ = KeepSessionAsync();
    }

    /// <summary>
    /// Shows the database that this process lives, notices an outage while the member is idle, and moves the journal
    /// out of the former table.
    /// </summary>
    private async Task KeepSessionAsync()
    {
        try
        {
            while (true)
            {
                var isMoving = ShouldMove && _status.MoveError is null;
                await Task.Delay(isMoving ? MoveInterval : Interval, Stopping).ConfigureAwait(false);
                await UseSessionAsync(CheckAsync).ConfigureAwait(false);
                await UseSessionAsync(MoveAsync).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SessionException)
        {
            // The member stops. If the database is the cause, the owner has heard of it.
        }
    }

    private async Task CheckAsync()
    {
        var risk = await session.CheckAsync().ConfigureAwait(false);
        Report(_status with { Risk = risk });
        await CompareAsync().ConfigureAwait(false);
    }

    /// <summary>Moves one page, if any is due. If the database refuses that, the votes go on.</summary>
    private async Task MoveAsync()
    {
        if (!ShouldMove)
        {
            return;
        }

        string? refusal = null;
        try
        {
            await tables.Former!.MoveLastPageAsync(Connection, PersistenceId!, tables.Own).ConfigureAwait(false);
            session.RequireDurableCommits();
        }
        catch (DbException e) when (IsRefusal(e))
        {
            refusal = e.Message;
        }

        _former = await tables.FindFormerRowsAsync(Connection, PersistenceId!).ConfigureAwait(false);
        Report(_status with { MoveError = refusal, HasMoved = _former == FormerRows.None });
    }

    /// <summary>Returns whether a statement has failed without an effect, and the session can go on.</summary>
    private bool IsRefusal(DbException failure) =>
        Connection.State == ConnectionState.Open && session.Describe(failure).MayPass;

    /// <summary>Repeats work in new sessions until it succeeds. Other work waits meanwhile.</summary>
    /// <exception cref="SessionException">The member must stop.</exception>
    private async Task UseSessionAsync(Func<Task> work)
    {
        await _gate.WaitAsync(Stopping).ConfigureAwait(false);
        try
        {
            for (var delay = TimeSpan.Zero; _status.Error is not { MayPass: false }; delay = Interval)
            {
                var error = await TryAsync(OpenAndWorkAsync).ConfigureAwait(false);
                if (error is not null)
                {
                    Stopping.ThrowIfCancellationRequested();
                }

                Report(_status with { Error = error });
                if (error is null)
                {
                    return;
                }

                await Task.Delay(delay, Stopping).ConfigureAwait(false);
            }

            throw new SessionException(_status.Error.Reason, mayPass: false);
        }
        finally
        {
            _gate.Release();
        }

        async Task OpenAndWorkAsync()
        {
            if (!_isOpen)
            {
                // SQLite's driver blocks, and the caller may be an actor.
                await Task.Run(OpenAsync, Stopping).ConfigureAwait(false);
            }

            await work().ConfigureAwait(false);
        }
    }

    /// <summary>Any failure ends the session, because the outcome of the work is unknown.</summary>
    private async Task<DatabaseError?> TryAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
            return null;
        }
        catch (Exception e)
        {
            _isOpen = false;
            session.Close();
            if (e is SessionException { HasLostCommits: true })
            {
                Report(_status with { LostThrough = _lastWrite });
            }

            return e is SessionException known ? known.Error : session.Describe(e);
        }
    }

    /// <summary>Opens a session, and finds out what has happened since the last one.</summary>
    private async Task OpenAsync()
    {
        var journal = PersistenceId!;
        await session.LockAsync(journal).ConfigureAwait(false);
        await session.OpenAsync().ConfigureAwait(false);
        if (!await session.HasTableAsync().ConfigureAwait(false))
        {
            await _createTable!().ConfigureAwait(false);
        }

        _former = await tables.FindFormerRowsAsync(Connection, journal).ConfigureAwait(false);
        await CompareAsync().ConfigureAwait(false);
        var table = tables.TableOfLastRow(_former);
        await table.AdvanceSequenceAsync(Connection).ConfigureAwait(false);
        if (table != tables.Own)
        {
            await tables.Own.AdvanceSequenceAsync(Connection).ConfigureAwait(false);
        }

        await table.ConfirmAsync(Connection, journal).ConfigureAwait(false);
        session.RequireDurableCommits();
        _isOpen = true;
    }

    /// <summary>Compares the journal's rows with those of the previous comparison, and reports a loss.</summary>
    private async Task CompareAsync()
    {
        var journal = PersistenceId!;

        // The row of a write in progress may still vanish, in a failover that loses nothing which was confirmed.
        var known = Math.Min(_lastRow, _lastWrite);
        var stored = await tables.ReadExtentAsync(Connection, journal, _former, known).ConfigureAwait(false);
        if (stored.Last > _lastWriteAtStart && stored.LastWriter != Id)
        {
            throw new SessionException(
                $"another process has written to the journal {journal}; run only one copy of a member",
                mayPass: false
            );
        }

        // A cleanup job deletes the oldest rows. A lost truncation counts too, because it brings erased values back.
        var latestFirst = Math.Max(_firstRow, Math.Max(_mayLackThrough, _status.LostThrough) + 1);
        var lacksOldest = _firstRow > 0 && stored.First > latestFirst;
        if ((known > 0 && !stored.HasKnown) || lacksOldest || stored.First < _firstRow)
        {
            Report(_status with { LostThrough = _lastWrite });
        }

        _firstRow = stored.First;
        _lastRow = stored.Last;
    }

    private void Report(DatabaseStatus status)
    {
        if (status != _status)
        {
            _status = status;
            _owner!.OnChanged(status);
        }
    }
}
