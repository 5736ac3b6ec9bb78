namespace PaxosStore.Cli.Tests;

/// <summary><c>paxosctl offline recover</c> can lose data, so it requires confirmation.</summary>
public sealed class RecoverTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_recovery_takes_a_plain_revision_bump()
    {
        AddJournal();
        string[] recover = ["offline", "recover", "--data-dir", _folder.Path, "--i-accept-data-loss"];

        (await Run.Async([.. recover, "--revision-bump=0"])).AssertFailure(Ctl.Usage, "--revision-bump");
        (await Run.Async([.. recover, "--revision-bump=500"])).AssertSuccess();

        Assert.Equal("""{"revisionBump":500}""", await File.ReadAllTextAsync(_folder.At("recover.json")));
    }

    [Fact]
    public async Task A_confirmed_recovery_marks_the_directory_and_prints_the_next_steps()
    {
        AddJournal();
        await File.WriteAllTextAsync(_folder.At("LOCK"), "");
        var run = (
            await Run.Async("offline", "recover", "--data-dir", _folder.Path, "--i-accept-data-loss")
        ).AssertSuccess();
        Assert.Equal("""{"revisionBump":null}""", await File.ReadAllTextAsync(_folder.At("recover.json")));
        Assert.Equal(
            ["LOCK", "recover.json"],
            Directory.GetFiles(_folder.Path).Select(Path.GetFileName).Order(StringComparer.Ordinal)
        );
        Assert.Contains("ARE LOST", run.Error, StringComparison.Ordinal);
        Assert.Contains("paxosctl member add PEER-URL", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("accept\n", true)]
    [InlineData("yes\n", false)]
    [InlineData("", false)]
    public async Task An_interactive_recovery_requires_typing_accept(string typed, bool done)
    {
        AddJournal();
        var run = await Run.WithAsync([], typed, "offline", "recover", "--data-dir", _folder.Path);
        if (done)
        {
            run.AssertSuccess();
        }
        else
        {
            run.AssertFailure(Ctl.Failure, "no changes were made");
        }

        Assert.Equal(done, File.Exists(_folder.At("recover.json")));
    }

    [Fact]
    public async Task A_non_interactive_recovery_requires_the_confirmation_flag()
    {
        AddJournal();
        (await Run.Async("offline", "recover", "--data-dir", _folder.Path)).AssertFailure(
            Ctl.Usage,
            "to continue, add --i-accept-data-loss"
        );
        Assert.False(File.Exists(_folder.At("recover.json")));
    }

    [Fact]
    public async Task A_directory_without_a_journal_is_rejected()
    {
        (await Run.Async("offline", "recover", "--data-dir", _folder.Path, "--i-accept-data-loss")).AssertFailure(
            Ctl.Failure,
            "contains no journal or snapshots"
        );
        (await Run.Async("offline", "recover", "--data-dir", _folder.At("x"), "--i-accept-data-loss")).AssertFailure(
            Ctl.Failure,
            "does not exist"
        );
    }

    [Fact]
    public async Task The_directory_of_a_running_member_is_rejected()
    {
        AddJournal();
        using var held = new FileStream(
            _folder.At("LOCK"),
            FileMode.OpenOrCreate,
            FileAccess.ReadWrite,
            FileShare.None
        );
        (await Run.Async("offline", "recover", "--data-dir", _folder.Path, "--i-accept-data-loss")).AssertFailure(
            Ctl.Failure,
            "is in use by a running member"
        );
        Assert.False(File.Exists(_folder.At("recover.json")));
    }

    [Fact]
    public async Task A_member_that_a_successor_has_displaced_is_no_survivor()
    {
        AddJournal();
        await File.WriteAllTextAsync(_folder.At("displaced"), "cluster b has replaced this member's cluster\n");

        var run = await Run.Async("offline", "recover", "--data-dir", _folder.Path, "--i-accept-data-loss");

        run.AssertFailure(Ctl.Failure, "cluster b has replaced");
        Assert.False(File.Exists(_folder.At("recover.json")));
    }

    private void AddJournal() => Directory.CreateDirectory(_folder.At("journal"));
}
