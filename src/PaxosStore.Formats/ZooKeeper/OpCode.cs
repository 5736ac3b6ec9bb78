namespace PaxosStore.Formats.ZooKeeper;

/// <summary>The request types of the ZooKeeper protocol.</summary>
public enum OpCode
{
    CloseSession = -11,
    Error = -1,
    Create = 1,
    Delete = 2,
    Exists = 3,
    GetData = 4,
    SetData = 5,
    GetAcl = 6,
    SetAcl = 7,
    GetChildren = 8,
    Sync = 9,
    Ping = 11,
    GetChildren2 = 12,
    Check = 13,
    Multi = 14,
    Create2 = 15,
    CheckWatches = 17,
    RemoveWatches = 18,
    CreateContainer = 19,
    CreateTtl = 21,
    MultiRead = 22,
    Auth = 100,
    SetWatches = 101,
    Sasl = 102,
    GetEphemerals = 103,
    GetAllChildrenNumber = 104,
    SetWatches2 = 105,
    AddWatch = 106,
    WhoAmI = 107,

    /// <summary>
    /// A PaxosStore extension for <c>paxosctl zookeeper copy</c>. The request contains a path and a Stat.
    /// </summary>
    Restore = 0x5058,
}
