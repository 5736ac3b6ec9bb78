using PaxosStore.Testing;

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

        if (RealEtcd.GetSkipReason() is { } missing)
        {
            await Console.Error.WriteLineAsync($"differential: {missing} scripts/install-test-tools.sh installs one.");
            return 2;
        }

        return await new DifferentialCampaign(options).RunAsync() ? 0 : 1;
    }
}
