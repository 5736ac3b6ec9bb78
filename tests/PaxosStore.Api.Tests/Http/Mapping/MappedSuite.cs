namespace PaxosStore.Api.Tests.Http.Mapping;

// Each test of the facade runs again through the routes of an application.

public sealed class MappedAccessTests : AccessTests
{
    private protected override bool IsMapped => true;
}

public sealed class MappedExpiryTests : ExpiryTests
{
    private protected override bool IsMapped => true;
}

public sealed class MappedKeyTests : KeyTests
{
    private protected override bool IsMapped => true;
}

public sealed class MappedListTests : ListTests
{
    private protected override bool IsMapped => true;
}

public sealed class MappedTxnTests : TxnTests
{
    private protected override bool IsMapped => true;
}

public sealed class MappedWatchTests : WatchTests
{
    private protected override bool IsMapped => true;
}
