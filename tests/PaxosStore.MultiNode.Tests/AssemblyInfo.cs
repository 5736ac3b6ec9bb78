// Scenarios mostly wait for elections and failure detectors, so more run at a time than a small machine has cores.
[assembly: CollectionBehavior(MaxParallelThreads = 3)]
