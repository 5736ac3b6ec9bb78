namespace PaxosStore.Node.Tests.Storage;

/// <summary>Tests the validation of the journal storage options.</summary>
public sealed class StorageSettingsTests
{
    [Fact]
    public void Files_are_the_default_and_a_database_needs_its_connection()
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
    public void What_contradicts_itself_is_named_with_the_next_step(string lines, string step) =>
        Assert.Contains(
            step,
            Assert.Throws<NodeStartupException>(() => TestNode.Settings(lines)).Message,
            StringComparison.Ordinal
        );
}
