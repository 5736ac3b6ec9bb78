namespace PaxosStore.Tools.Benchmarks;

/// <summary>The steps of one run, and the table that presents them.</summary>
internal interface IProfile
{
    /// <summary>Runs the loads briefly, so that the runtime compiles their code. Records only errors.</summary>
    Task RehearseAsync(StoreSystem system, Results results);

    /// <summary>Starts the system with empty data, measures it once and stops it.</summary>
    Task MeasureAsync(StoreSystem system, Results results);

    /// <summary>Compares the medians of all runs.</summary>
    Report CreateReport(Contestants systems, Results results);
}
