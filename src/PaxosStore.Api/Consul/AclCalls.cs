using System.Security.Cryptography;
using System.Text.Json;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary>
/// What the requests below <c>/v1/acl/</c> share. ACLs are on exactly while the store checks its callers.
/// </summary>
internal static class AclCalls
{
    internal static KvException NotFound => new(KvErrorCode.AuthFailed);

    /// <exception cref="KvException">ACLs are off, or the client lacks the access to them.</exception>
    internal static async ValueTask<KvView> AclAsync(this ConsulReads reads, ConsulCall call, Access access) =>
        Demand(await reads.For(call).ReadAsync(ReadConsistency.Linearizable, call.Gone), access);

    internal static Task AnswerAclAsync(
        this ConsulReads reads,
        ConsulCall call,
        Access access,
        Action<Utf8JsonWriter, KvView> write
    ) =>
        reads.AnswerAsync(call, seen => new ConsulAnswer(
            new CatalogView(Demand(seen, access)).LastChange(CatalogTopic.Acl),
            CatalogTopic.Acl.Range,
            () => call.JsonAsync(json => write(json, seen.View))
        ));

    /// <summary>
    /// Runs a command and returns a state after it. <paramref name="explain"/> has Consul's text for the refusals that
    /// it knows.
    /// </summary>
    internal static async ValueTask<KvView> ChangeAclAsync(
        this ConsulReads reads,
        ConsulCall call,
        AclCommand command,
        Func<KvErrorCode, string?> explain
    )
    {
        var client = reads.For(call);
        try
        {
            await client.ExecuteAsync(command, call.Gone);
            return client.View;
        }
        catch (KvException e) when (explain(e.Code) is { } text)
        {
            throw ConsulException.Fault(text);
        }
    }

    internal static async Task DeleteAclAsync(this ConsulReads reads, ConsulCall call, bool isToken)
    {
        var refusal =
            "Delete operation not permitted on the "
            + (isToken ? "anonymous token" : "builtin global-management policy");
        var command = new AclDeleteCommand(isToken, call.RestText.ToLowerInvariant());
        await reads.ChangeAclAsync(call, command, code => code == KvErrorCode.InvalidAuthManagement ? refusal : null);
        await call.JsonAsync(json => json.WriteBooleanValue(true));
    }

    internal static string NewId() => new Guid(RandomNumberGenerator.GetBytes(16)).ToString();

    /// <summary>Writes the last fields of a token or a policy.</summary>
    internal static void EndAcl<T>(this Utf8JsonWriter json, Recorded<T> recorded)
    {
        json.WriteBase64String("Hash", SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(recorded.Record)));
        json.WriteNumber("CreateIndex", recorded.CreateRevision);
        json.WriteNumber("ModifyIndex", recorded.ModRevision);
        json.WriteEndObject();
    }

    private static KvView Demand(CallerView seen, Access access)
    {
        if (!seen.View.Auth.Enabled)
        {
            throw new KvException(KvErrorCode.AuthNotEnabled);
        }

        if (access != Access.None)
        {
            GuardedStore.Demand(seen.View.Auth.Check(seen.Caller, access, AclRule.KeyOf(AclResource.Acl, "")));
        }

        return seen.View;
    }
}
