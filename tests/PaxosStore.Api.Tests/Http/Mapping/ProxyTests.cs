using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Http.Mapping;

/// <summary>Mapped routes behind real proxies with their defaults, which add no header about the caller.</summary>
[Trait("Suite", "Long")]
public sealed class ProxyTests : MappingTest, IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("proxy-");

    public void Dispose() => _directory.Delete(recursive: true);

    [SkippableTheory]
    [InlineData("nginx")]
    [InlineData("haproxy")]
    public async Task A_proxy_on_the_same_host_gets_only_what_is_mapped(string name)
    {
        var program = Programs.Require($"/usr/sbin/{name}");
        await using var web = new WebHost(Api);
        web.Map("/store", keyPrefix: "k/").AllowAnonymous();
        web.Map("/forgotten", keyPrefix: "k/");
        await web.StartAsync();
        var port = FreePorts.One();
        var file = Path.Combine(_directory.FullName, "proxy.conf");
        await File.WriteAllTextAsync(file, name == "nginx" ? Nginx(port, web.Port) : Haproxy(port, web.Port));
        using var proxy = new BackgroundProcess(
            file + ".log",
            name == "nginx" ? [program, "-e", "stderr", "-c", file] : [program, "-f", file]
        );
        web.ProxyPort = port;

        var forgotten = await Poll.RetryAsync(
            () => web.GetAsync("/forgotten/kv/k/1"),
            error => error.InnerException is SocketException
        );

        AssertProblem(403, "serve nobody", forgotten);
        AssertProblem(403, "Permission denied", await web.GetAsync("/store/kv/x"));
        await AssertWorksAsync(web, "/store");
    }

    private static string Haproxy(int port, int application) =>
        $"""
            listen application
                mode http
                bind 127.0.0.1:{port}
                server application 127.0.0.1:{application}

            """;

    private string Nginx(int port, int application)
    {
        string[] kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        return $$"""
            daemon off;
            master_process off;
            pid {{_directory}}/nginx.pid;
            events {}
            http {
                access_log off;
                {{string.Concat(kinds.Select(kind => $"{kind}_temp_path {_directory}/{kind};"))}}
                server {
                    listen 127.0.0.1:{{port}};
                    location / { proxy_pass http://127.0.0.1:{{application}}; }
                }
            }
            """;
    }
}
