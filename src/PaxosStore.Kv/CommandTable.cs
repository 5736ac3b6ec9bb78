using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Retired;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv;

/// <summary>Maps tags to the decoders of all commands, operations and results. Never change or reuse a tag.</summary>
internal static class CommandTable
{
    public static KvCommand ReadCommand(ref ByteReader reader) =>
        reader.Byte() switch
        {
            WriteCommand.Tag => WriteCommand.Read(ref reader),
            CompactCommand.Tag => CompactCommand.Read(ref reader),
            LeaseGrantCommand.Tag => LeaseGrantCommand.Read(ref reader),
            LeaseRevokeCommand.Tag => LeaseRevokeCommand.Read(ref reader),
            LeaseRevokeUnusedCommand.Tag => LeaseRevokeUnusedCommand.Read(ref reader),
            LeaseKeepAliveCommand.Tag => LeaseKeepAliveCommand.Read(ref reader),
            PublishMemberCommand.Tag => PublishMemberCommand.Read(ref reader),
            OpenClientSessionCommand.Tag => new OpenClientSessionCommand(),
            RegisterClientCommand.Tag => RegisterClientCommand.Read(ref reader),
            NumberedWriteCommand.Tag => NumberedWriteCommand.Read(ref reader),
            AlarmCommand.Tag => AlarmCommand.Read(ref reader),
            AuthSwitchCommand.Tag => AuthSwitchCommand.Read(ref reader),
            ApiSwitchCommand.Tag => ApiSwitchCommand.Read(ref reader),
            UserAddCommand.Tag => UserAddCommand.Read(ref reader),
            UserDeleteCommand.Tag => UserDeleteCommand.Read(ref reader),
            UserPasswordCommand.Tag => UserPasswordCommand.Read(ref reader),
            UserRoleCommand.Tag => UserRoleCommand.Read(ref reader),
            RoleAddCommand.Tag => RoleAddCommand.Read(ref reader),
            RoleDeleteCommand.Tag => RoleDeleteCommand.Read(ref reader),
            RoleGrantCommand.Tag => RoleGrantCommand.Read(ref reader),
            RoleRevokeCommand.Tag => RoleRevokeCommand.Read(ref reader),
            AuthenticateCommand.Tag => AuthenticateCommand.Read(ref reader),
            TouchTokensCommand.Tag => TouchTokensCommand.Read(ref reader),
            SequenceCommand.Tag => SequenceCommand.Read(ref reader),
            SequenceCommand.StoppingTag => SequenceCommand.Read(ref reader) with { StopsAtRefusal = true },
            ZnodeWriteCommand.Tag => ZnodeWriteCommand.Read(ref reader),
            ZnodeConnectCommand.Tag => ZnodeConnectCommand.Read(ref reader),
            ZnodeRenewCommand.Tag => ZnodeRenewCommand.Read(ref reader),
            ZnodeCloseCommand.Tag => ZnodeCloseCommand.Read(ref reader),
            ConsulTxnCommand.Tag => ConsulTxnCommand.Read(ref reader),
            ConsulRootCommand.Tag => ConsulRootCommand.Read(ref reader),
            CatalogRegisterCommand.Tag => CatalogRegisterCommand.Read(ref reader),
            CatalogDeregisterCommand.Tag => CatalogDeregisterCommand.Read(ref reader),
            CatalogTxnCommand.Tag => CatalogTxnCommand.Read(ref reader),
            AclPolicyCommand.Tag => AclPolicyCommand.Read(ref reader),
            AclPolicyRulesCommand.Tag => AclPolicyRulesCommand.Read(ref reader),
            AclTokenCommand.Tag => AclTokenCommand.Read(ref reader),
            AclDeleteCommand.Tag => AclDeleteCommand.Read(ref reader),
            AclRoleCommand.Tag => AclRoleCommand.Read(ref reader),
            AclRoleDeleteCommand.Tag => AclRoleDeleteCommand.Read(ref reader),
            AclAuthMethodCommand.Tag => AclAuthMethodCommand.Read(ref reader),
            AclAuthMethodDeleteCommand.Tag => AclAuthMethodDeleteCommand.Read(ref reader),
            AclBindingRuleCommand.Tag => AclBindingRuleCommand.Read(ref reader),
            AclBindingRuleDeleteCommand.Tag => AclBindingRuleDeleteCommand.Read(ref reader),
            QueryPutCommand.Tag => QueryPutCommand.Read(ref reader),
            QueryDeleteCommand.Tag => QueryDeleteCommand.Read(ref reader),
            RunnerAliveCommand.Tag => RunnerAliveCommand.Read(ref reader),
            ProbeCommand.Tag => ProbeCommand.Read(ref reader),
            CheckStatusCommand.Tag => CheckStatusCommand.Read(ref reader),
            SessionCreateCommand.Tag => SessionCreateCommand.Read(ref reader),
            SessionRenewCommand.Tag => SessionRenewCommand.Read(ref reader),
            SessionDestroyCommand.Tag => SessionDestroyCommand.Read(ref reader),
            FireEventCommand.Tag => FireEventCommand.Read(ref reader),
            ConsulMigrationCommand.Tag => ConsulMigrationCommand.Read(ref reader),
            SuspendCommand.Tag => SuspendCommand.Read(ref reader),
            SwitchCommand.Tag => SwitchCommand.Read(ref reader),
            PublishSettingsCommand.Tag => PublishSettingsCommand.Read(ref reader),
            ConfigureCommand.Tag => ConfigureCommand.Read(ref reader),
            ForgetMemberCommand.Tag => EndFormat1Command.Recognize(ForgetMemberCommand.Read(ref reader)),
            RecordDataVersionCommand.Tag => RecordDataVersionCommand.Read(ref reader),
            RecordPromotionCommand.Tag => RecordPromotionCommand.Read(ref reader),
            RestoreBeginCommand.Tag => RestoreBeginCommand.Read(ref reader),
            RestorePieceCommand.Tag => RestorePieceCommand.Read(ref reader),
            RestoreCommitCommand.Tag => RestoreCommitCommand.Read(ref reader),
            RestoreCancelCommand.Tag => RestoreCancelCommand.Read(ref reader),
            RevertCommand.Tag => RevertCommand.Read(ref reader),
            RevertCommand.ExpiringTag => RevertCommand.ReadExpiring(ref reader),
            EraseHistoryCommand.Tag => new EraseHistoryCommand(),
            QuotaSetCommand.Tag => QuotaSetCommand.Read(ref reader),
            QuotaRemoveCommand.Tag => QuotaRemoveCommand.Read(ref reader),
            ComparedCommand.Tag => ComparedCommand.Read(ref reader),
            var tag => RetiredCommands.Read(tag, ref reader),
        };

    public static KvResult ReadResult(ref ByteReader reader)
    {
        var tag = reader.Byte();
        var revision = reader.Signed();
        var term = reader.Unsigned();
        KvResult result = tag switch
        {
            WriteResult.Tag => WriteResult.Read(ref reader),
            DoneResult.Tag => new DoneResult(),
            LeaseGrantResult.Tag => LeaseGrantResult.Read(ref reader),
            LeaseRevokeResult.Tag => LeaseRevokeResult.Read(ref reader),
            LeaseKeepAliveResult.Tag => LeaseKeepAliveResult.Read(ref reader),
            RefusedResult.Tag => RefusedResult.Read(ref reader),
            AlarmResult.Tag => AlarmResult.Read(ref reader),
            SequenceResult.Tag => SequenceResult.Read(ref reader),
            ZnodeWriteResult.Tag => ZnodeWriteResult.Read(ref reader),
            ZnodeConnectResult.Tag => ZnodeConnectResult.Read(ref reader),
            CatalogTxnResult.Tag => CatalogTxnResult.Read(ref reader),
            ConsulTxnResult.Tag => ConsulTxnResult.Read(ref reader),
            SessionResult.Tag => SessionResult.Read(ref reader),
            _ => throw ByteReader.Malformed("result is unknown"),
        };
        return result with { Revision = revision, Term = term };
    }
}
