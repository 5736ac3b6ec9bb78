namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>
/// Sends malformed requests to one protocol. The requests depend only on the random number generator.
/// </summary>
internal abstract class Api : IDisposable
{
    private int _grants;

    /// <summary>
    /// Gets a value indicating whether the fuzzer counts successful requests that require a permission.
    /// </summary>
    public virtual bool CountsGrants => false;

    /// <summary>Creates the fuzzer with the specified name.</summary>
    public static async Task<Api> OpenAsync(string name, Prey prey) =>
        name switch
        {
            "grpc" => new FrameApi(prey),
            "protobuf" => new MessageApi(prey),
            "json" => new JsonApi(prey),
            "url" => new UrlApi(prey),
            "tls" => await HandshakeApi.CreateAsync(prey),
            "consul" => new ConsulApi(prey),
            "zookeeper" => new ZooKeeperApi(prey),
            "dns" => new DnsApi(prey),
            _ => throw new ArgumentException($"there is no API {name}"),
        };

    public virtual void Dispose() { }

    /// <summary>
    /// Sends one request and waits for it to complete. Returns the request's name, or null if the request may block.
    /// </summary>
    public abstract Task<string?> AttackAsync(Random random);

    /// <summary>Prepares the fuzzer for the node's current authentication phase.</summary>
    public virtual Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Returns and resets the number of successful requests that required a permission.</summary>
    public int TakeGrants() => Interlocked.Exchange(ref _grants, 0);

    protected void CountGrant() => Interlocked.Increment(ref _grants);
}
