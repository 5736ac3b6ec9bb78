using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Lifecycle.Migrations;

/// <summary>Decides which commands bring the data to the last version of the <see cref="MigrationTable"/>.</summary>
/// <param name="observe">Returns the status of the members.</param>
internal sealed class MigrationPlanner(Func<Observation> observe)
{
    // The state can't record every finished row: not below level 3, and not behind a row that waits. Without this
    // memory, the leader would search the data for the work of such a row every second.
    private readonly HashSet<DataVersion> _finished = [];
    private ulong _restoreId;

    /// <summary>
    /// Returns the steps of the rows that are missing and can run. Once they have none, it returns the command that
    /// records their version, and after that nothing.
    /// </summary>
    public List<MigrationStep> GetSteps(KvView view)
    {
        var (cluster, level) = (view.Cluster, view.Cluster.Settings.FeatureLevel);
        if (_restoreId != cluster.RestoreId)
        {
            _restoreId = cluster.RestoreId;
            _finished.Clear();
        }

        List<MigrationStep> steps = [];
        var missing = MigrationTable.Rows.RemoveAll(row => row.Version <= cluster.DataVersion || row.Level > level);
        foreach (var row in missing.Where(row => !_finished.Contains(row.Version)))
        {
            var own = row.FindSteps(view, observe);
            steps.AddRange(own ?? []);
            if (own is [])
            {
                _finished.Add(row.Version);
            }
        }

        var reached = missing.TakeWhile(row => _finished.Contains(row.Version)).LastOrDefault();
        if (steps.Count > 0 || reached is null)
        {
            return steps;
        }

        var record = new RecordDataVersionCommand(reached.Version, _restoreId);
        return record.RequiredLevel() <= level ? [new MigrationStep(record, Purpose: null)] : [];
    }
}
