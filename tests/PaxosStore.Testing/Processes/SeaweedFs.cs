using System.Xml.Linq;

namespace PaxosStore.Testing.Processes;

/// <summary>A real S3 server on loopback ports, with the bucket <c>backups</c>.</summary>
internal sealed class SeaweedFs : IDisposable
{
    public const string Program = "/opt/seaweedfs/bin/weed";
    public const string Secret = "bucket-secret";

    /// <summary>The users. Each name is also an access key.</summary>
    public const string Users = $$"""
        { "identities": [
          { "name": "admin", "credentials": [{ "accessKey": "admin", "secretKey": "{{Secret}}" }],
            "actions": ["Admin"] },
          { "name": "writer", "credentials": [{ "accessKey": "writer", "secretKey": "{{Secret}}" }],
            "actions": ["Write", "List"] } ] }
        """;

    /// <summary>The flags of every server, for a directory that holds the users in s3.json.</summary>
    public const string Flags =
        "server -dir=. -s3 -s3.config=s3.json -s3.port.iceberg=0 -master.volumeSizeLimitMB=64 -volume.max=30";

    /// <summary>The arguments with which curl signs a request as the administrator.</summary>
    public const string Signature =
        $"-fsS --aws-sigv4 aws:amz:us-east-1:s3 -u admin:{Secret} -H x-amz-content-sha256:UNSIGNED-PAYLOAD";

    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-s3-").FullName;
    private readonly string[] _command;
    private BackgroundProcess? _process;

    public SeaweedFs()
    {
        var ports =
            from service in (string[])["master", "volume", "filer", "s3"]
            from kind in (string[])["port", "port.grpc"]
            select $"-{service}.{kind}={(service == "s3" && kind == "port" ? Url.Port : FreePorts.One())}";
        _command = [Program, .. Flags.Split(' '), "-ip=127.0.0.1", .. ports];
        File.WriteAllText(Path.Combine(_directory, "s3.json"), Users);
    }

    public Uri Url { get; } = new($"http://127.0.0.1:{FreePorts.One()}");

    public static Dictionary<string, string> GetCredentials(string user, string secret = Secret) =>
        new() { ["AWS_ACCESS_KEY_ID"] = user, ["AWS_SECRET_ACCESS_KEY"] = secret };

    /// <summary>Starts the server, also after <see cref="Kill"/>, and waits until it stores objects.</summary>
    public async Task StartAsync()
    {
        _process?.Dispose();
        _process = new BackgroundProcess(Path.Combine(_directory, "log"), _command, _directory);
        await Poll.UntilAsync(
            "SeaweedFS stores an object",
            async () =>
            {
                await CallAsync("", "-X", "PUT");
                return (await CallAsync("/probe", "-T", Path.Combine(_directory, "s3.json"))).ExitCode == 0;
            },
            TimeSpan.FromSeconds(90),
            () => _process.Log,
            TimeSpan.FromSeconds(0.5)
        );
    }

    public void Kill() => _process!.Kill();

    /// <summary>Lists the keys of the objects in a folder, in order.</summary>
    public async Task<string[]> ListAsync(string folder)
    {
        var listing = XDocument.Parse((await CallAsync($"?list-type=2&prefix={folder}")).EnsureSuccess());
        var keys = listing.Descendants().Where(element => element.Name.LocalName == "Key").Select(key => key.Value);
        return [.. keys.Where(key => !key.EndsWith('/')).Order(StringComparer.Ordinal)];
    }

    /// <summary>Sends a request with curl, for a path in the bucket.</summary>
    public Task<ProgramResult> CallAsync(string path, params string[] arguments) =>
        Programs.RunAsync("curl", [.. Signature.Split(' '), .. arguments, $"{Url}backups{path}"]);

    public void Dispose()
    {
        _process?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
