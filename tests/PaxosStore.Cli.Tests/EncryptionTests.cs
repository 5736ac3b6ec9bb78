using System.Security.Cryptography;
using System.Text;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.Etcd;
using PaxosStore.Formats.S3;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests the format of age against the standard program, and the sources of a backup.</summary>
public sealed class EncryptionTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(65_536)]
    [InlineData(65_537)]
    [InlineData(2_000_000)]
    public async Task The_standard_program_and_we_read_each_others_files_and_keys(int length)
    {
        Programs.Require("age");
        var content = RandomNumberGenerator.GetBytes(length);
        var theirs = Assert.Single(AgeIdentity.ParseFile((await Programs.RunAsync("age-keygen", [])).EnsureSuccess()));
        var ours = AgeIdentity.Generate();
        await File.WriteAllTextAsync(_folder.At("key"), ours.FormatFile());
        await File.WriteAllBytesAsync(_folder.At("ours"), Encrypt(content, theirs.Recipient, ours.Recipient));

        // The program creates no file for an empty content.
        await File.WriteAllTextAsync(_folder.At("clear"), "");
        await AgeAsync("-d", "-i", "key", "-o", "clear", "ours");
        Assert.Equal(content, await File.ReadAllBytesAsync(_folder.At("clear")));

        await AgeAsync("-r", $"{ours.Recipient}", "-r", $"{theirs.Recipient}", "-o", "theirs", "clear");
        Assert.Equal(content, Decrypt(await File.ReadAllBytesAsync(_folder.At("theirs")), theirs));
    }

    [Fact]
    public void No_truncated_extended_or_altered_file_is_accepted()
    {
        var key = AgeIdentity.Generate();
        var file = Encrypt(new byte[2 * 65_536], key.Recipient);
        var boundary = file.Length - 65_552;
        int[] places = [.. Enumerable.Range(0, 220), .. Enumerable.Range(boundary - 20, 40), file.Length - 1];
        var damaged = places
            .Select(at => (byte[])[.. file[..at], (byte)(file[at] ^ 1), .. file[(at + 1)..]])
            .Concat(places.Select(at => file[..at]))
            .Append([.. file, 0])
            .Append([.. file, .. new byte[16]]);

        Assert.All(damaged, bytes => Assert.Throws<FormatException>(() => Decrypt(bytes, key)));
    }

    [Theory]
    [InlineData("-> other a b\nQUJD", true)]
    [InlineData("-> other\n", true)]
    [InlineData("-> other\nFULL\n", true)]
    [InlineData("-> other\nFULL", false)]
    [InlineData("-> other\nFULLQUJD\n", false)]
    [InlineData("-> other", false)]
    [InlineData("->\n", false)]
    [InlineData("-> other  a\n", false)]
    [InlineData("-> öther\n", false)]
    [InlineData("-> other\nQQ==", false)]
    [InlineData("-> other\nQR", false)]
    [InlineData("-> other\nQQ\nQQ", false)]
    [InlineData("-> X25519\n", false)]
    public void A_stanza_of_another_type_must_be_well_formed(string stanza, bool isValid)
    {
        var lines = stanza.Replace("FULL", new string('A', 64), StringComparison.Ordinal);
        var file = Encoding.UTF8.GetBytes($"age-encryption.org/v1\n{lines}\n--- {new string('A', 43)}\n");

        var error = Assert.Throws<FormatException>(() => Decrypt(file, AgeIdentity.Generate()));

        Assert.Equal(isValid, error.Message == "another key");
    }

    [Fact]
    public void Each_recipient_alone_can_verify_all_that_the_name_of_a_backup_claims()
    {
        AgeIdentity[] keys = [AgeIdentity.Generate(), AgeIdentity.Generate()];
        var signing = BackupSigningKey.ParseFile(
            string.Concat(keys.Select(key => BackupSigningKey.Of(key).FormatLine()))
        );
        var folder = BucketAddress.TryParse("s3://b/production/cluster")!;
        var address = new BackupName(DateTimeOffset.UnixEpoch, Revision: 7, Digest: "ab").Sign(folder, 100, signing);
        var name = BackupName.TryParse(address.Name)!.Value;

        Assert.All(keys, key => Assert.True(name.IsSigned(folder with { Path = "moved/cluster" }, 100, [key])));
        Assert.False(name.IsSigned(folder, 100, [AgeIdentity.Generate()]));
        Assert.False(name.IsSigned(folder with { Path = "production/other" }, 100, keys));
        Assert.False(name.IsSigned(folder, 0, keys));
        Assert.False((name with { Time = name.Time.AddHours(1) }).IsSigned(folder, 100, keys));
        Assert.False((name with { Revision = 8 }).IsSigned(folder, 100, keys));
        Assert.False((name with { Digest = "cd" }).IsSigned(folder, 100, keys));
    }

    [Fact]
    public void A_key_with_a_typo_or_of_low_order_is_no_recipient()
    {
        var text = $"{AgeIdentity.Generate().Recipient}";

        Assert.Equal(text, $"{AgeRecipient.TryParse(text)}");
        Assert.Null(AgeRecipient.TryParse($"{text[..9]}{(text[9] == 'q' ? 'p' : 'q')}{text[10..]}"));
        Assert.Null(AgeRecipient.TryParse(text[..^1]));
        Assert.Null(AgeRecipient.TryParse($"age1{new string('q', 52)}5cu47z"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_backup_goes_through_pipes_and_age_and_a_wrong_key_changes_nothing()
    {
        Programs.Require("age");
        await using var api = await ApiHost.StartAsync();
        (await Run.Async(api, "put", "key", "value")).AssertSuccess();
        var saved = (await Run.Async(api, "snapshot", "save", "-")).AssertSuccess().OutputBytes;
        var recipient = (await Run.Async("snapshot", "keygen", _folder.At("key"))).AssertSuccess().Output.Trim();
        (await Run.Async("snapshot", "keygen", _folder.At("key"))).AssertFailure(Ctl.Failure, "exists");
        (await Run.Async("snapshot", "keygen", _folder.At("other"))).AssertSuccess();
        await File.WriteAllBytesAsync(_folder.At("clear"), saved);
        await AgeAsync("-r", recipient, "-o", "backup", "clear");
        var encrypted = await File.ReadAllBytesAsync(_folder.At("backup"));
        (await Run.Async(api, "put", "key", "mistake")).AssertSuccess();

        string[] restore = ["restore", "-", "--yes", "--no-save"];
        string[] withKey = [.. restore, "--identity", _folder.At("key")];
        await AssertRefusedAsync("is encrypted: specify", encrypted, restore);
        await AssertRefusedAsync(
            "is not encrypted to this key",
            encrypted,
            [.. restore, "--identity", _folder.At("other")]
        );
        await AssertRefusedAsync("is no private key", encrypted, [.. restore, "--identity", _folder.At("clear")]);
        await AssertRefusedAsync("truncated or altered", encrypted[..^100], withKey);
        await AssertRefusedAsync("is not encrypted, so anybody", saved, withKey);
        (await Run.PipeAsync(saved, api, [.. withKey, "--allow-plaintext", "--dry-run"])).AssertSuccess();
        await AssertRefusedAsync("truncated", saved[..^32], restore);
        await AssertRefusedAsync("standard input can't be used", [], restore);
        await AssertRefusedAsync("is not signed", encrypted, withKey);
        Assert.Equal(["mistake"], (await Run.Async(api, "get", "key")).Lines);

        (await Run.PipeAsync(encrypted, api, [.. withKey, "--allow-unsigned"])).AssertSuccess();
        Assert.Equal(["value"], (await Run.Async(api, "get", "key")).Lines);

        async Task AssertRefusedAsync(string message, byte[] input, string[] arguments) =>
            (await Run.PipeAsync(input, api, arguments)).AssertFailure(Ctl.Failure, message);
    }

    /// <summary>The forger knows the public key and a real backup, and the operator downloads what it stores.</summary>
    [Fact]
    public async Task No_command_accepts_a_downloaded_backup_that_no_member_has_signed()
    {
        await using var api = await ApiHost.StartAsync();
        var key = AgeIdentity.Generate();
        await File.WriteAllTextAsync(_folder.At("key"), key.FormatFile());
        (await Run.Async("init", "n1=10.0.0.1", "--dir", _folder.At("cluster"))).AssertSuccess();
        var real = Encrypt(
            BackupSignature.CreateWriter([BackupSigningKey.Of(key)], DateTimeOffset.UnixEpoch),
            await SaveAsync("real")
        );
        var content = await SaveAsync("forged");
        (await Run.Async(api, "put", "key", "present")).AssertSuccess();

        // The forger copies the real signature into a header that is valid for its own file key.
        var stanza = Encoding.Latin1.GetString(real).Split('\n')[3..5];
        Assert.Equal("-> paxosstore-signature 19700101T000000", stanza[0]);
        var copied = new AgeStanza(stanza[0].Split(' ')[1..], Convert.FromBase64String(stanza[1] + "="));
        (string Name, byte[] Bytes, string Error)[] forgeries =
        [
            ("unsigned.age", Encrypt(content, key.Recipient), "is not signed"),
            ("copied.age", Encrypt(new AgeWriter([key.Recipient], _ => [copied]), content), "is not signed"),
            ("plaintext.age", content, "is not encrypted"),
            ("29990101T000000.000Z-r9-ab-cd.snapshot.age", real, "holds the backup of 19700101T000000Z"),
        ];
        string[] identity = ["--identity", _folder.At("key")];
        foreach (var (name, bytes, error) in forgeries)
        {
            var file = _folder.At(name);
            await File.WriteAllBytesAsync(file, bytes);
            string[][] online =
            [
                ["restore", file, "--yes", "--no-save"],
                ["revert", "key", "--to", file, "--yes"],
            ];
            string[][] offline =
            [
                ["offline", "restore", file, "--copy", "--data-dir", _folder.At("data")],
                ["deploy", "--restore", file, "--copy", "--yes", "--dir", _folder.At("cluster")],
                ["snapshot", "fetch", file, _folder.At("fetched")],
            ];
            foreach (var command in online)
            {
                (await Run.Async(api, [.. command, .. identity])).AssertFailure(Ctl.Failure, error);
            }

            foreach (var command in offline)
            {
                (await Run.Async([.. command, .. identity])).AssertFailure(Ctl.Failure, error);
            }
        }

        string[] restore = ["restore", "-", "--yes", "--no-save", .. identity];
        (await Run.PipeAsync(forgeries[1].Bytes, api, restore)).AssertFailure(Ctl.Failure, "is not signed");
        (await Run.Async(api, "restore", _folder.At("plaintext.age"))).AssertFailure(Ctl.Failure, "is not encrypted");
        Assert.Equal(["present"], (await Run.Async(api, "get", "key")).Lines);

        (await Run.PipeAsync(real, api, restore)).AssertSuccess();
        Assert.Equal(["real"], (await Run.Async(api, "get", "key")).Lines);

        async Task<byte[]> SaveAsync(string value)
        {
            (await Run.Async(api, "put", "key", value)).AssertSuccess();
            return (await Run.Async(api, "snapshot", "save", "-")).AssertSuccess().OutputBytes;
        }
    }

    [SkippableFact]
    public async Task A_named_pipe_carries_a_backup_and_is_not_replaced()
    {
        await using var api = await ApiHost.StartAsync();
        var pipe = _folder.At("pipe");
        (await Programs.RunAsync(Programs.Require("mkfifo"), [pipe])).EnsureSuccess();

        var runs = await Task.WhenAll(
                Task.Run(() => Run.Async(api, "snapshot", "save", pipe)),
                Task.Run(() => Run.Async("snapshot", "status", pipe))
            )
            .WaitAsync(TimeSpan.FromSeconds(30));

        Assert.All(runs, run => run.AssertSuccess());
        Assert.Equal(0, new FileInfo(pipe).Length);
    }

    [Fact]
    public async Task A_time_chooses_the_newest_backup_before_it()
    {
        await using var api = await ApiHost.StartAsync();
        foreach (var day in (int[])[1, 2, 3])
        {
            (await Run.Async(api, "put", "key", "value")).AssertSuccess();
            var file = _folder.At($"n1-2020010{day}T000000Z-01.snapshot");
            (await Run.Async(api, "snapshot", "save", file)).AssertSuccess();
        }

        var status = await Run.Async("snapshot", "status", _folder.Path, "--taken-before=2020-01-02T12:00Z", "-w=json");
        var list = await Run.Async("snapshot", "list", _folder.Path);

        Assert.Equal(3, status.AssertSuccess().Json.GetProperty("revision").GetInt64());
        Assert.StartsWith("2020-01-03T00:00:00Z", list.Lines[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_time_does_not_choose_between_backups_that_may_be_of_different_clusters()
    {
        await using var api = await ApiHost.StartAsync();
        string[] names = ["n1-20200101T000000Z-01.snapshot", "n1-20200103T000000Z-02.snapshot"];
        foreach (var name in names)
        {
            (await Run.Async(api, "snapshot", "save", _folder.At(name))).AssertSuccess();
        }

        var early = await Run.Async("snapshot", "status", _folder.Path, "--taken-before=2020-01-02T12:00Z");
        var late = await Run.Async("snapshot", "status", _folder.Path, "--taken-before=2020-01-04T12:00Z");

        early.AssertSuccess();
        late.AssertFailure(Ctl.Failure, "several members or clusters");
        Assert.All(names, name => Assert.Contains(name, late.Error, StringComparison.Ordinal));
    }

    private static byte[] Encrypt(byte[] content, params AgeRecipient[] recipients) =>
        Encrypt(new AgeWriter(recipients), content);

    private static byte[] Encrypt(AgeWriter writer, byte[] content)
    {
        var pieces = content.Chunk(10_000).Select(piece => (ReadOnlyMemory<byte>)piece);
        return [.. writer.Encrypt(pieces).SelectMany(piece => piece.ToArray())];
    }

    private static byte[] Decrypt(byte[] file, AgeIdentity key)
    {
        ReadAt read = (offset, into) => file.AsSpan((int)offset, into.Length).CopyTo(into);
        using var reader = AgeReader.TryOpen(read, file.Length, [key]) ?? throw new FormatException("another key");
        var content = new byte[reader.Length];
        reader.ReadAt(0, content);
        return content;
    }

    private async Task AgeAsync(params string[] arguments) =>
        (await Programs.RunAsync("age", arguments, directory: _folder.Path)).EnsureSuccess();
}
