using System.Reflection;
using System.Text.RegularExpressions;
using Akka.Coordination;
using Akka.Discovery;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using PaxosStore.AkkaNet.Tests.Support;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests;

/// <summary>Runs the documented programs, and compiles the fragments that build on them.</summary>
[Trait("Suite", "Long")]
public sealed class ExampleTests : StoreTestKit
{
    private const string Guide = "docs/dotnet/akka.md";

    // The prelude declares its own Console class to capture output, because all tests share System.Console.
    private const string Prelude = """
        global using System;
        global using System.Threading.Tasks;
        static class Console
        {
            public static string Output;
            public static void WriteLine(string line) => Output += line;
        }
        """;

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    [Theory]
    [InlineData(0, "color is green")]
    [InlineData(1, "billing has token 3")]
    public async Task The_programs_of_the_guide_run(int index, string expected)
    {
        var program = Compile(Blocks(Guide, "csharp")[index]);
        await Task.Run(() => program.EntryPoint!.Invoke(null, [Array.Empty<string>()])).WaitAsync(MaxWait);
        Assert.Equal(expected, program.GetType("Console")!.GetField("Output")!.GetValue(null));
    }

    [Theory]
    [InlineData(Guide)]
    [InlineData("README.md")]
    [InlineData("src/PaxosStore.Akka/README.md")]
    public void The_fragments_compile(string page)
    {
        const string marker = "using var host";
        var fragment = Assert.Single(Blocks(page, "csharp"), code =>
            code.StartsWith("builder.Services.AddAkka", StringComparison.Ordinal)
        );
        var program = Blocks(Guide, "csharp")[1];
        Assert.Contains(marker, program);
        Compile(
            "using Akka.Management; using Akka.Management.Cluster.Bootstrap;"
                + program.Replace(marker, fragment + marker)
        );
    }

    [Fact]
    public async Task The_HOCON_of_the_guide_selects_the_lease_and_discovery()
    {
        var config = Akka.Configuration.ConfigurationFactory.ParseString(
            Blocks(Guide, "hocon").Single() + "akka.management.http.hostname = node-1"
        );
        using var system = ActorSystem.Create("shop", config.WithFallback(PaxosStoreExtension.DefaultConfig));
        var lease = LeaseProvider
            .Get(system)
            .GetLease("name", config.GetString("akka.cluster.singleton.use-lease"), "owner");
        Assert.True(await lease.Acquire());
        Assert.IsType<PaxosDiscovery>(Discovery.Get(system).Default);
    }

    private static Assembly Compile(string program)
    {
        using var image = new MemoryStream();
        SyntaxTree[] sources = [CSharpSyntaxTree.ParseText(Prelude), CSharpSyntaxTree.ParseText(program)];
        var result = CSharpCompilation.Create("Example", sources, References).Emit(image);
        Assert.True(result.Success, string.Join('\n', result.Diagnostics));
        return Assembly.Load(image.ToArray());
    }

    private string[] Blocks(string page, string language)
    {
        var text = File.ReadAllText(Path.Combine(Repository.Root, page))
            .Replace("4053", $"{FreePorts.One()}")
            .Replace("http://localhost:2379", Server.Endpoint);
        return
        [
            .. Regex
                .Matches(text, $@"```{language}\s+(.*?)```", RegexOptions.Singleline)
                .Select(block => block.Groups[1].Value),
        ];
    }
}
