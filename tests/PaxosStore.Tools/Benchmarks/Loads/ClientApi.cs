using System.Net.Sockets;
using Grpc.Core;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The client side of an API. The same code drives PaxosStore and the system it is compared with.</summary>
internal abstract class ClientApi
{
    /// <summary>The size of the values that the loads write, in bytes.</summary>
    public const int ValueBytes = 256;

    /// <summary>The time after which a request counts as failed.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Gets the names of the operations.</summary>
    public abstract IReadOnlyList<string> Operations { get; }

    /// <summary>Gets the certificates of the members and the clients; or null for plaintext without users.</summary>
    public virtual Security? Security => null;

    /// <summary>Returns whether an exception reports a failed request or member, not a bug in this tool.</summary>
    public static bool IsFailure(Exception e) =>
        e
            is RpcException
                or HttpRequestException
                or SocketException
                or IOException
                or TimeoutException
                or OperationCanceledException
                or InvalidOperationException;

    /// <summary>Sends a request that needs a quorum. Throws if the member does not serve it.</summary>
    public abstract Task ProbeAsync(MemberPlan member);

    /// <summary>Returns whether the member is the leader.</summary>
    public abstract Task<bool> IsLeaderAsync(MemberPlan member);

    /// <summary>Takes a lease or a session of 30 s, and renews it at each tick until the timer is disposed.</summary>
    public abstract Task HoldLeaseAsync(int port, PeriodicTimer renewals);

    /// <summary>Creates the users of <see cref="Security"/>, and enables authentication.</summary>
    public virtual Task AddUsersAsync(int port) => Task.CompletedTask;

    /// <summary>Writes the keys that all loads share.</summary>
    public virtual Task FillAsync(int port) => Task.CompletedTask;

    /// <summary>Returns the clients of a load, spread over <paramref name="ports"/> and not yet connected.</summary>
    public abstract IClients CreateClients(Load load, int[] ports);

    /// <summary>Returns bytes that do not compress and are the same in every run.</summary>
    public static byte[] CreateValue(int length)
    {
        var value = new byte[length];
        new Random(1).NextBytes(value);
        return value;
    }
}

/// <summary>The clients of one load.</summary>
internal interface IClients : IDisposable
{
    /// <summary>Opens the connections, so that the measurement does not include that work.</summary>
    Task ConnectAsync();

    /// <summary>Sends one request of a client and waits for the reply. Throws if the request fails.</summary>
    ValueTask SendAsync(int client);

    /// <summary>Waits for the effects of the requests that their replies do not cover, such as watch events.</summary>
    Task DrainAsync() => Task.CompletedTask;

    /// <summary>Removes the state of the clients from the servers.</summary>
    Task CloseAsync() => Task.CompletedTask;
}
