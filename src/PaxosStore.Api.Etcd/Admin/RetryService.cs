using System.Security.Cryptography;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Lets clients retry a write at any member without applying it twice. See <c>retry.proto</c>.</summary>
internal sealed class RetryService : Retry.RetryBase
{
    /// <inheritdoc/>
    public override async Task<RegisterResponse> Register(RegisterRequest request, ServerCallContext context)
    {
        var id = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue;
        await context.Store().ExecuteAsync(new RegisterClientCommand(id), context.CancellationToken);
        return new RegisterResponse { ClientId = id };
    }

    /// <summary>Returns the command for a write, numbered if the call's metadata has a number.</summary>
    internal static KvCommand CommandFor(KvOp op, ServerCallContext context)
    {
        if (context.RequestNumber() is not { } header)
        {
            return new WriteCommand(op);
        }

        return header.Split('/', count: 4) is [var client, var number, var acknowledgedBelow]
            ? new NumberedWriteCommand(Parse(client), Parse(number), Parse(acknowledgedBelow), op)
            : throw EtcdErrors.BadRequestNumber;
    }

    private static long Parse(string text) =>
        long.TryParse(text, out var value) && value > 0 ? value : throw EtcdErrors.BadRequestNumber;
}
