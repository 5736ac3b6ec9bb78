// Clusters mostly wait for elections and disks, so more classes run at a time than a small machine has cores.
[assembly: CollectionBehavior(MaxParallelThreads = 3)]
