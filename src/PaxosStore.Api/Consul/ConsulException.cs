using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>An answer that is an error: clients know it by its code and by how the text begins.</summary>
internal sealed class ConsulException(int status, string text) : Exception(text)
{
    internal int Status => status;

    internal static ConsulException BadRequest(string text) => new(400, text);

    /// <summary>What Consul finds out behind its parser, mistakes of the client included.</summary>
    internal static ConsulException Fault(string text) => new(500, text);

    /// <summary>Errors of the store in Consul's words.</summary>
    internal static ConsulException Of(KvException error) =>
        error.Code switch
        {
            KvErrorCode.PermissionDenied or KvErrorCode.UserEmpty or KvErrorCode.AuthOldRevision => new ConsulException(
                403,
                "Permission denied"
            ),
            KvErrorCode.AuthNotEnabled => new ConsulException(401, "ACL support disabled"),
            KvErrorCode.AuthFailed => new ConsulException(403, "ACL not found"),
            KvErrorCode.NoLeader or KvErrorCode.NotReady or KvErrorCode.Timeout or KvErrorCode.LeaderChanged => Fault(
                "No cluster leader"
            ),
            KvErrorCode.TooCostly => new(413, "Request reads too many records: split it"),
            KvErrorCode.NoSpace => Fault("The store is full: delete data or raise --quota-backend-bytes"),
            KvErrorCode.Overloaded => Fault("The store is overloaded: try again"),
            KvErrorCode.Stopped => Fault("The server stops"),
            _ => Fault(error.Message),
        };
}
