namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>One kind of attack. The random numbers determine everything that it does.</summary>
internal abstract class Api : IDisposable
{
    private int _grants;

    /// <summary>Whether the attack counts the successful requests that need a permission.</summary>
    public virtual bool CountsGrants => false;

    /// <summary>Prepares the attack with a name.</summary>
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
    /// Sends one request and waits for its end. Returns its name, or null if its answer may take long.
    /// </summary>
    public abstract Task<string?> AttackAsync(Random random);

    /// <summary>Prepares the phase that the node has just entered.</summary>
    public virtual Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Returns the number of grants since the last call.</summary>
    public int TakeGrants() => Interlocked.Exchange(ref _grants, 0);

    protected void CountGrant() => Interlocked.Increment(ref _grants);
}
