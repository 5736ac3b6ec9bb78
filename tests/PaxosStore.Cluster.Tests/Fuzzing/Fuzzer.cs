namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>
/// Sends malformed requests to one protocol. The requests depend only on the random number generator.
/// </summary>
internal abstract class Fuzzer : IDisposable
{
    private int _privilegedSuccesses;

    /// <summary>
    /// Gets a value indicating whether the fuzzer counts successful requests that require a permission.
    /// </summary>
    public virtual bool CountsPrivilegedSuccesses => false;

    /// <summary>Creates the fuzzer with the specified name.</summary>
    public static async Task<Fuzzer> CreateFuzzerAsync(string name, FuzzTarget fuzzTarget) =>
        name switch
        {
            "grpc" => new Http2Fuzzer(fuzzTarget),
            "protobuf" => new ProtobufFuzzer(fuzzTarget),
            "json" => new JsonFuzzer(fuzzTarget),
            "url" => new HttpFuzzer(fuzzTarget),
            "tls" => await TlsFuzzer.CreateAsync(fuzzTarget),
            "consul" => new ConsulFuzzer(fuzzTarget),
            "zookeeper" => new ZooKeeperFuzzer(fuzzTarget),
            "dns" => new DnsFuzzer(fuzzTarget),
            _ => throw new ArgumentException($"unknown fuzzer '{name}'"),
        };

    public virtual void Dispose() { }

    /// <summary>
    /// Sends one request and waits for it to complete. Returns a name for reporting slow requests, or null if this
    /// request is allowed to block.
    /// </summary>
    public abstract Task<string?> AttackAsync(Random random);

    /// <summary>Prepares the fuzzer for the member's current authentication phase.</summary>
    public virtual Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Returns and resets the number of successful requests that required a permission.</summary>
    public int TakePrivilegedSuccesses() => Interlocked.Exchange(ref _privilegedSuccesses, 0);

    protected void CountPrivilegedSuccess() => Interlocked.Increment(ref _privilegedSuccesses);
}
