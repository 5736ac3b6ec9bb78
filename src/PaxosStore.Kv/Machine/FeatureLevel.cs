namespace PaxosStore.Kv.Machine;

/// <summary>
/// The feature levels of the replicated state. A new command, a new stored format or a changed effect of a command gets
/// a new level, and a cluster uses it only after all members understand it.
/// </summary>
public static class FeatureLevel
{
    /// <summary>The level of a new cluster. Every version understands it.</summary>
    public const int Initial = 1;

    /// <summary>Adds <see cref="ForgetMemberCommand"/>.</summary>
    public const int ForgetMembers = 2;

    /// <summary>Adds <see cref="RegisterClientCommand"/> and the numbered writes of registered clients.</summary>
    public const int NumberedWrites = 3;

    /// <summary>Adds Consul's ACL roles, identities and prepared queries. It shares the level above.</summary>
    public const int ConsulRolesAndQueries = 3;

    /// <summary>Adds the ACL scheme <c>sasl</c>, and copies of znodes that keep their zxids.</summary>
    public const int ZooKeeperMigration = 3;

    /// <summary>Adds the read replica as a kind of member. An older version would promote it.</summary>
    public const int ReadReplicas = 4;

    /// <summary>The highest level that this version understands.</summary>
    public const int Latest = ReadReplicas;
}
