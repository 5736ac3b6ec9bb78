using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace PaxosStore.Sql;

/// <summary>
/// Lends an open connection to Akka.Persistence.Sql, which opens and closes one for each write. Closing the real one
/// would release the journal's lock, and opening it again would write without the lock.
/// </summary>
internal sealed class BorrowedConnection(DbConnection connection) : DbConnection
{
    [AllowNull]
    public override string ConnectionString
    {
        get => connection.ConnectionString;
        set => throw new NotSupportedException();
    }

    public override string Database => connection.Database;

    public override string DataSource => connection.DataSource;

    public override string ServerVersion => connection.ServerVersion;

    public override ConnectionState State => connection.State;

    public override void Open() => throw new InvalidOperationException("The session has ended.");

    public override void Close() { }

    public override void ChangeDatabase(string databaseName) => throw new NotSupportedException();

    protected override DbCommand CreateDbCommand() => connection.CreateCommand();

    protected override DbTransaction BeginDbTransaction(IsolationLevel isolationLevel) =>
        connection.BeginTransaction(isolationLevel);

    protected override ValueTask<DbTransaction> BeginDbTransactionAsync(
        IsolationLevel isolationLevel,
        CancellationToken cancellationToken
    ) => connection.BeginTransactionAsync(isolationLevel, cancellationToken);
}
