using System.Net.Sockets;
using Grpc.Core;
using PaxosStore.Client;
using Outcome = PaxosStore.Testing.History.Outcome;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Classifies the errors of all kinds of clients.</summary>
internal static class ClientErrors
{
    /// <summary>Returns the outcome of a request that failed, or null if no fault explains the error.</summary>
    public static Outcome? OutcomeOf(Exception error) =>
        error switch
        {
            NotAppliedException => Outcome.Fail,
            PaxosStoreException { Outcome: Client.Outcome.DidNotHappen } => Outcome.Fail,
            HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError } => Outcome.Fail,
            PaxosStoreException or RpcException or HttpRequestException => Outcome.Info,
            IOException or SocketException or TimeoutException or OperationCanceledException => Outcome.Info,
            _ => null,
        };
}

/// <summary>A request was never sent, or the store refused it.</summary>
public sealed class NotAppliedException : Exception
{
    public NotAppliedException() { }

    public NotAppliedException(string message)
        : base(message) { }

    public NotAppliedException(string message, Exception inner)
        : base(message, inner) { }
}
