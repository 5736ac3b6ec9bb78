namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Extracts the peer URL from a request. A member has exactly one peer URL.</summary>
internal static class PeerUrls
{
    /// <summary>Returns the only URL. The store validates it.</summary>
    /// <exception cref="Grpc.Core.RpcException">There is not exactly one URL.</exception>
    internal static string GetSingle(IReadOnlyList<string> urls) =>
        urls.Count == 1 ? urls[0].Trim() : throw EtcdErrors.MemberBadUrls;
}
