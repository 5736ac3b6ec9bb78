using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>Gives an embedded member SQL storage.</summary>
public static class SqlServiceCollectionExtensions
{
    /// <summary>
    /// Lets the host's member keep its journal in the database of its setting <c>storage-connection</c>.
    /// </summary>
    public static IServiceCollection AddPaxosStoreSql(this IServiceCollection services) =>
        services.AddSingleton<JournalDatabaseFactory>(SqlStorage.Create);
}
