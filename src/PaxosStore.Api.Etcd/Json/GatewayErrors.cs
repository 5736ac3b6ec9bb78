using System.Buffers;
using System.Globalization;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.WebUtilities;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>
/// Writes errors as the gateway of etcd 3.4 and 3.5 does. Later gateways use a subset of these fields.
/// </summary>
internal static class GatewayErrors
{
    /// <summary>Returns the HTTP status for a gRPC status.</summary>
    internal static int ToHttpCode(StatusCode code) =>
        code switch
        {
            StatusCode.OK => 200,
            StatusCode.InvalidArgument or StatusCode.FailedPrecondition or StatusCode.OutOfRange => 400,
            StatusCode.Unauthenticated => 401,
            StatusCode.PermissionDenied => 403,
            StatusCode.NotFound => 404,
            StatusCode.Cancelled => 408,
            StatusCode.AlreadyExists or StatusCode.Aborted => 409,
            StatusCode.ResourceExhausted => 429,
            StatusCode.Unimplemented => 501,
            StatusCode.Unavailable => 503,
            StatusCode.DeadlineExceeded => 504,
            _ => 500,
        };

    /// <summary>Writes the whole response to a failed call.</summary>
    internal static void WriteCall(IBufferWriter<byte> to, Status status)
    {
        to.Write("{\"error\":"u8);
        JsonWriter.WriteText(to, status.Detail);
        to.Write(",\"message\":"u8);
        JsonWriter.WriteText(to, status.Detail);
        Write(to, $",\"code\":{(int)status.StatusCode}}}");
    }

    /// <summary>Writes the error that ends a failed stream.</summary>
    internal static void WriteStream(IBufferWriter<byte> to, Status status)
    {
        var http = ToHttpCode(status.StatusCode);
        Write(to, $"{{\"error\":{{\"grpc_code\":{(int)status.StatusCode},\"http_code\":{http},\"message\":");
        JsonWriter.WriteText(to, status.Detail);
        Write(to, $",\"http_status\":\"{ReasonPhrases.GetReasonPhrase(http)}\"}}}}");
    }

    /// <summary>Returns the error for a message that is too large.</summary>
    internal static RpcException TooLarge(long bytes, long maxBytes) =>
        new(
            new Status(
                StatusCode.ResourceExhausted,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"grpc: received message larger than max ({bytes} vs. {maxBytes})"
                )
            )
        );

    private static void Write(IBufferWriter<byte> to, string text) => Encoding.ASCII.GetBytes(text, to);
}
