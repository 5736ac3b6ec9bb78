using System.Collections.Immutable;
using PaxosStore.Formats.Consul;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Lifecycle.Migrations;

/// <summary>Takes from stored policies of Consul's API the rights that their text does not grant.</summary>
/// <remarks>
/// A policy is stored as its text and as rules, and only the rules count. Version 0.1 made a rule of each repetition of
/// a field, so <c>acl = "write"</c> followed by <c>acl = "read"</c> is stored as a right to write.
/// </remarks>
internal static class PolicyMigration
{
    /// <inheritdoc cref="Migrations.FindSteps"/>
    public static MigrationStep[]? FindSteps(KvView view, Func<Observation> observe)
    {
        var policies = new CatalogView(view).Policies.Select(stored => stored.Record).Except(AclPolicy.BuiltIn);
        if (!view.Auth.Enabled || view.Cluster.IsSuspended || view.HasAlarm(AlarmKind.Corrupt))
        {
            // The store refuses changes of policies now. They count again when that ends, so the row must wait.
            return policies.Any() ? null : [];
        }

        return
        [
            .. from policy in policies
            let rules = FindCorrection(policy)
            where rules is not null
            select new MigrationStep(
                new AclPolicyRulesCommand(policy.Id, policy.Source, rules.Value),
                $"the policy {policy.Name} repeats a field, of which only the last counts: take the others' rights"
            ),
        ];
    }

    /// <summary>Returns the rules that a policy should have, or null if it has them.</summary>
    private static ImmutableArray<AclRule>? FindCorrection(AclPolicy policy)
    {
        ILookup<AclRule, AclRule> meant;
        try
        {
            meant = AclRuleParser.Parse(policy.Source).ToLookup(AsDenial);
        }
        catch (FormatException)
        {
            // Such a text has no other meaning to which its rules could be narrowed.
            return null;
        }

        // A denial stays, and nothing is added: only an administrator may open what is closed.
        var kept = policy.Rules.RemoveAll(rule =>
            rule.Access != Access.None && meant.Contains(AsDenial(rule)) && !meant[AsDenial(rule)].Contains(rule)
        );
        return kept.Length < policy.Rules.Length ? kept : null;

        static AclRule AsDenial(AclRule rule) => rule with { Access = Access.None };
    }
}
