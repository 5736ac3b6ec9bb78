namespace PaxosStore.Client.Tests.Support;

/// <summary>
/// Groups the tests that redirect the console or listen to the whole process, so that they run alone.
/// </summary>
[CollectionDefinition(nameof(ExclusiveCollection), DisableParallelization = true)]
public sealed class ExclusiveCollection;
