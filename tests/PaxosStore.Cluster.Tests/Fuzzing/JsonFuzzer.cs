using System.Net;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends valid and malformed JSON bodies to every path of the JSON gateway.</summary>
internal sealed class JsonFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan BlockingCallTimeout = TimeSpan.FromMilliseconds(30);
    private static readonly JsonFormatter Formatter = new(JsonFormatter.Settings.Default.WithFormatDefaultValues(true));
    internal static readonly byte[][] Tokens =
    [
        .. new[]
        {
            "{",
            "}",
            "[",
            "]",
            "\"",
            "\\",
            "\\u",
            "\\ud800",
            ",",
            ":",
            "null",
            "-",
            "1e999",
            "99999999999999999999",
            " ",
            "{\"request_txn\":{\"success\":[",
            "\"key\":",
            "\"ID\":\"1\"",
            "[[[[[[[[",
            "0x1",
            "NaN",
            "true",
            "/*",
            "\"AAAA=\"",
            "1.5",
        }.Select(Encoding.UTF8.GetBytes),
        [0xFF],
        [0xC3],
        [0],
        [0xEF, 0xBB, 0xBF],
    ];

    // The paths of the gateway with their methods.
    private static readonly (string Path, MethodDescriptor Method)[] Routes =
    [
        .. RandomMessages.Methods.SelectMany(m => PathsOf(m).Select(p => (p, m))),
    ];

    private readonly HttpClient _http = new(new SocketsHttpHandler())
    {
        BaseAddress = new Uri(fuzzTarget.Member.ClientUrl),
        Timeout = MaxWait,
    };

    public override void Dispose()
    {
        _http.Dispose();
        base.Dispose();
    }

    public override async Task<string?> AttackAsync(Random random)
    {
        var (path, method) = Routes[random.Next(Routes.Length)];
        var mayBlock = RandomMessages.MayBlock(method);
        var body = Encoding.UTF8.GetBytes(Formatter.Format(RandomMessages.Create(method.InputType, random)));
        if (random.Next(200) == 0)
        {
            body = Encoding.UTF8.GetBytes(
                string.Concat(Enumerable.Repeat("{\"success\":[{\"request_txn\":", random.Next(1, 20_000)))
            );
        }

        using var limit = new CancellationTokenSource(mayBlock ? BlockingCallTimeout : MaxWait);
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, path);
            request.Content = new ByteArrayContent(
                Mutator.Mutate(body, random, RandomMessages.MaxMutations(method), Tokens)
            );
            if (fuzzTarget.AttackerToken(method) is { } token)
            {
                request.Headers.TryAddWithoutValidation("Authorization", token);
            }

            using var response = await _http.SendAsync(request, limit.Token);
            await response.Content.ReadAsByteArrayAsync(limit.Token);
            Assert.True(
                response.StatusCode is not HttpStatusCode.BadGateway and not HttpStatusCode.GatewayTimeout,
                $"{path}: {response.StatusCode}"
            );
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            // The client canceled the request before the response was complete.
        }
        catch (HttpRequestException)
        {
            // The server closed the connection.
        }

        return mayBlock ? null : path;
    }

    private static IEnumerable<string> PathsOf(MethodDescriptor method)
    {
        var name = method.Name.ToLowerInvariant();
        return method.Service.Name switch
        {
            "KV" => [$"/v3/kv/{(name == "compact" ? "compaction" : name)}"],
            "Watch" => ["/v3/watch"],
            "Lease" => [$"/v3/lease/{name["lease".Length..]}", $"/v3/kv/lease/{name["lease".Length..]}"],
            "Cluster" => [$"/v3/cluster/member/{name["member".Length..]}"],
            "Maintenance" => [$"/v3/maintenance/{(name == "moveleader" ? "transfer-leadership" : name)}"],
            "Auth" when name.StartsWith("auth", StringComparison.Ordinal) && name != "authenticate" =>
            [
                $"/v3/auth/{name["auth".Length..]}",
            ],
            "Auth" when name == "authenticate" => ["/v3/auth/authenticate"],
            "Auth" => [$"/v3/auth/{name[..4]}/{Verb(name[4..])}"],
            "Lock" or "Election" => [$"/v3/{method.Service.Name.ToLowerInvariant()}/{name}"],
            _ => [],
        };
    }

    private static string Verb(string name) =>
        name switch
        {
            "changepassword" => "changepw",
            "grantrole" or "grantpermission" => "grant",
            "revokerole" or "revokepermission" => "revoke",
            _ => name,
        };
}
