// Scenarios mostly wait for failure detectors and leases, so more run at a time than a small machine has cores.
[assembly: Xunit.CollectionBehavior(MaxParallelThreads = 3)]
