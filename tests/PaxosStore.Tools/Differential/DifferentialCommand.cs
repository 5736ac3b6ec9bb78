using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Differential;

/// <summary>Compares the etcd API with a real etcd over many seeds.</summary>
internal static class DifferentialCommand
{
    public static async Task<int> RunAsync(string[] args)
    {
        var options = Options.Parse(args);
        if (options.Help)
        {
            Console.WriteLine(Options.Usage);
            return 0;
        }

        if (Programs.Find("etcd") is null)
        {
            await Console.Error.WriteLineAsync("differential: etcd is missing; run scripts/install-test-tools.sh");
            return 2;
        }

        return await new DifferentialCampaign(options).RunAsync() ? 0 : 1;
    }
}
