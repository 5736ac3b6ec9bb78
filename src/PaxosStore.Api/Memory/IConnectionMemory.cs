namespace PaxosStore.Api;

/// <summary>The feature of a connection that pays for what the web server keeps, in a member or an agent.</summary>
internal interface IConnectionMemory
{
    /// <summary>
    /// Charges header text before the web server sees it. Only the greatest length counts, until the connection ends,
    /// because the web server keeps its buffers. Returns false if the connection has been closed.
    /// </summary>
    bool ChargeHeaders(long length);
}
