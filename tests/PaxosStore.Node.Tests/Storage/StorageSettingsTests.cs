namespace PaxosStore.Node.Tests.Storage;

/// <summary>Tests the validation of the journal storage options.</summary>
public sealed class StorageSettingsTests
{
    [Fact]
    public void Storage_defaults_to_files_and_sql_requires_a_connection_string()
    {
        Assert.Null(TestNode.Settings("").Sql);
        Assert.Equal(
            new SqlStorage("PostgreSQL.15", "Host=db;Username=x"),
            TestNode.Settings("storage = sql\nstorage-connection = \"Host=db;Username=x\"").Sql
        );
        Assert.Equal(
            "SQLite.MS",
            TestNode.Settings("storage = sql\nstorage-provider = SQLite.MS\nstorage-connection = x").Sql?.Provider
        );
    }

    [Theory]
    [InlineData("storage = sql", "storage-connection")]
    [InlineData("storage-connection = \"Host=db\"", "set storage to sql")]
    [InlineData("storage = mysql", "expected files or sql")]
    [InlineData(
        "storage = sql\nstorage-connection = x\nstorage-provider = SqlServer.2019",
        "expected PostgreSQL.15 or SQLite.MS"
    )]
    [InlineData("storage = sql\nstorage-connection = x\nstorage-provider = \"\"", "PostgreSQL.15 or SQLite.MS")]
    public void Conflicting_options_give_a_descriptive_error(string lines, string step) =>
        Assert.Contains(
            step,
            Assert.Throws<NodeStartupException>(() => TestNode.Settings(lines)).Message,
            StringComparison.Ordinal
        );
}
