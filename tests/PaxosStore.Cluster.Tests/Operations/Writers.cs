using System.Globalization;
using PaxosStore.Cluster.Tests.Patroni;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Clients on the operator's machine that keep writing: one to the store, and one to each PostgreSQL. Each logs its
/// attempts, so the results come from what clients saw.
/// </summary>
internal sealed class Writers(DocumentRunner runner, string endpoints, string[] databases)
{
    private const string Store = "store";
    private const string Prefix = "/app/writer/";

    /// <summary>Starts the clients. The one of the store is the user writer.</summary>
    public async Task StartAsync(string primary)
    {
        await runner.ShellAsync(
            $"""
            paxosctl user add writer --role app --no-password
            paxosctl tls issue writer
            {Psql(primary)} 'CREATE TABLE written (id bigint)'
            """
        );
        await CopyCertificatesAsync();

        // One attempt reads the files of one directory, as a program does that is restarted with new files.
        await LoopAsync(
            Store,
            $"(cd -P writer; etcdctl --endpoints {endpoints} --cacert ca.crt --cert writer.crt --key writer.key "
                + $"--dial-timeout 10s --command-timeout 10s put {Prefix}$id 1)"
        );
        foreach (var host in databases)
        {
            await LoopAsync(host, $"timeout 3 {Psql(host)} \"INSERT INTO written VALUES ($id)\"");
        }
    }

    public Task CopyCertificatesAsync() =>
        runner.ShellAsync(
            """
            copy=$(mktemp -d writer-XXXX)
            cp tls/ca.crt tls/writer.* $copy
            ln -s $copy writer.new
            mv -T writer.new writer
            """
        );

    /// <summary>Waits for another write of each kind, and returns what has happened since the last call.</summary>
    public async Task<Report> ReportAsync(string primary)
    {
        await runner.ShellAsync(
            $$"""
            now=$(date +%s%3N)
            for log in {{Store}} {{primary}}; do
              until awk -v now=$now '$1 > now && $3 == "ok"' $log.log | grep ok; do sleep 0.2; done
            done
            """
        );
        var puts = await TakeAsync(Store);
        var inserts = (await Task.WhenAll(databases.Select(TakeAsync)))
            .SelectMany(attempts => attempts.Where(attempt => attempt.IsAcknowledged))
            .OrderBy(attempt => attempt.End)
            .ToList();
        var keys = await runner.ShellAsync($"paxosctl get {Prefix} --prefix --keys-only | sed 's#{Prefix}##'");
        var rows = await runner.ShellAsync($"{Psql(primary)} 'SELECT id FROM written'");
        var written = puts.FindAll(put => put.IsAcknowledged);
        return new Report(
            Summarize(written, keys),
            puts.Count - written.Count,
            Summarize(inserts, rows),
            [.. inserts.Where((insert, i) => i == 0 || inserts[i - 1].Target != insert.Target).Select(i => i.Target)]
        );
    }

    private static string Psql(string host) => $"{PatroniMember.Programs}/psql -h {host} -U postgres -AtXc";

    private static long Parse(string number) => long.Parse(number, CultureInfo.InvariantCulture);

    private static Outcome Summarize(List<Attempt> acknowledged, string present) =>
        new(
            acknowledged.Count,
            acknowledged.Select(attempt => attempt.Id).Except(present.Split('\n').Select(Parse)).Count(),
            TimeSpan.FromMilliseconds(acknowledged.Zip(acknowledged.Skip(1), (a, b) => b.End - a.End).Max())
        );

    private Task<string> LoopAsync(string target, string write) =>
        runner.ShellAsync(
            $"""
            while :; do
              id=$(date +%s%3N) result=ok
              {write} >/dev/null || result=failed
              echo $id $(date +%s%3N) $result >>{target}.log
              sleep 0.3
            done </dev/null >/dev/null 2>{target}.errors &
            """
        );

    private async Task<List<Attempt>> TakeAsync(string target)
    {
        var log = await runner.ShellAsync($"touch {target}.log; mv {target}.log {target}.taken; cat {target}.taken");
        return
        [
            .. from line in log.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            let fields = line.Split(' ')
            select new Attempt(target, Parse(fields[0]), Parse(fields[1]), fields[2] == "ok"),
        ];
    }

    /// <summary>What the clients have seen in a period.</summary>
    /// <param name="Store">The writes to the store.</param>
    /// <param name="StoreFailures">The attempts to write to the store that have failed.</param>
    /// <param name="Database">The writes to PostgreSQL.</param>
    /// <param name="Primaries">The hosts that took those writes, in turn. Two primaries would alternate.</param>
    internal sealed record Report(Outcome Store, int StoreFailures, Outcome Database, string[] Primaries);

    internal sealed record Outcome(int Acknowledged, int Lost, TimeSpan LongestGap);

    private sealed record Attempt(string Target, long Id, long End, bool IsAcknowledged);
}
