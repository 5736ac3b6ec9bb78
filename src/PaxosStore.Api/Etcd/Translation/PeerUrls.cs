namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Reads the peer URLs of requests. A member has exactly one.</summary>
internal static class PeerUrls
{
    /// <summary>Returns the URL; the store checks it.</summary>
    /// <exception cref="Grpc.Core.RpcException">There is not exactly one URL.</exception>
    internal static string One(IReadOnlyList<string> urls) =>
        urls.Count == 1 ? urls[0].Trim() : throw EtcdErrors.MemberBadUrls;
}
