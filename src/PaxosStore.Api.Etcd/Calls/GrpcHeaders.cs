using System.Globalization;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Reads and writes the headers of a unary call, as "gRPC over HTTP2" specifies them.</summary>
internal static class GrpcHeaders
{
    private const string ContentType = "application/grpc";

    /// <summary>Answers a request that is no gRPC call, and returns whether it was one of those.</summary>
    public static bool RefuseOtherProtocols(HttpContext http)
    {
        var type = http.Request.ContentType.AsSpan();
        var isGrpc =
            type.StartsWith(ContentType, StringComparison.OrdinalIgnoreCase)
            && type[ContentType.Length..] is [] or ['+' or ';', ..];
        if (isGrpc && HttpProtocol.IsHttp2(http.Request.Protocol))
        {
            http.Response.ContentType = ContentType;
            return false;
        }

        http.Response.StatusCode = isGrpc
            ? StatusCodes.Status426UpgradeRequired
            : StatusCodes.Status415UnsupportedMediaType;
        SetError(http.Response, new Status(StatusCode.Internal, $"gRPC needs HTTP/2 and {ContentType}"), []);
        return true;
    }

    /// <summary>Returns the time until the client's deadline, or null without a valid deadline.</summary>
    public static TimeSpan? ReadTimeout(HttpRequest request)
    {
        if (
            request.Headers.GrpcTimeout.ToString().AsSpan() is not [.. var digits, var unit]
            || !long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
        )
        {
            return null;
        }

        var millisecondsPerUnit = unit switch
        {
            'H' => 3_600_000,
            'M' => 60_000,
            'S' => 1_000,
            'm' => 1,
            'u' => 1e-3,
            'n' => 1e-6,
            _ => double.NaN,
        };

        // Set no deadline if the timeout is invalid or too long for a timer. The client still enforces it itself.
        var milliseconds = Math.Ceiling(count * millisecondsPerUnit);
        return milliseconds <= int.MaxValue ? TimeSpan.FromMilliseconds(milliseconds) : null;
    }

    /// <summary>Makes a response that has not started an error, in the form "Trailers-Only".</summary>
    public static void SetError(HttpResponse response, Status status, IEnumerable<Metadata.Entry> trailers)
    {
        response.Headers.GrpcStatus = ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture);
        response.Headers.GrpcMessage = PercentEncode(status.Detail);
        foreach (var entry in trailers)
        {
            response.Headers.Append(entry.Key, entry.IsBinary ? Convert.ToBase64String(entry.ValueBytes) : entry.Value);
        }
    }

    private static string PercentEncode(string text)
    {
        var encoded = new StringBuilder(text.Length);
        foreach (var unit in Encoding.UTF8.GetBytes(text))
        {
            if ((char)unit is >= ' ' and <= '~' and not '%')
            {
                encoded.Append((char)unit);
            }
            else
            {
                encoded.Append(CultureInfo.InvariantCulture, $"%{unit:X2}");
            }
        }

        return encoded.ToString();
    }
}
