namespace PaxosStore.Simulator;

/// <summary>Bugs in flow control and elections. They stop a cluster without breaking its safety.</summary>
internal enum FlowDefect
{
    None,
    PingsOvertakeData,
    WatermarksOvertakeData,
    HeartbeatsWaitForData,
    NoWindow,
    ElectionHasDeadline,
    ElectionTimeoutIsCapped,
    NeverHandsOver,
    FalseAlarmSkipsProbe,
    PiecesWaitForTick,
    LeavesStalledSource,
    WaitsForSilentSource,
    PongsOvertakeReads,
}

/// <summary>Mutants of flow control and elections.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfFlowControl =>
        [
            CreateFlowMutant(
                "resends-when-slow",
                "data is sent again while it is in transit",
                FlowDefect.PingsOvertakeData
            ),
            CreateFlowMutant(
                "fetches-in-transit",
                "a learner fetches values that are in transit",
                FlowDefect.WatermarksOvertakeData
            ),
            CreateFlowMutant(
                "leaves-stalled-source",
                "a learner asks the next peer after one election timeout of silence",
                FlowDefect.LeavesStalledSource
            ),
            CreateFlowMutant(
                "waits-for-silent-source",
                "a learner never leaves a source that hangs",
                FlowDefect.WaitsForSilentSource
            ),
            CreateFlowMutant(
                "pongs-overtake-reads",
                "a slow read of the source's disk counts as a lost reply",
                FlowDefect.PongsOvertakeReads
            ),
            CreateFlowMutant("heartbeats-behind-data", "heartbeats wait behind data", FlowDefect.HeartbeatsWaitForData),
            CreateFlowMutant("no-window", "the leader queues everything for a slow follower", FlowDefect.NoWindow),
            CreateFlowMutant(
                "election-has-deadline",
                "phase 1 must end within a timeout",
                FlowDefect.ElectionHasDeadline
            ),
            CreateFlowMutant(
                "election-timeout-is-capped",
                "phase 1 ends after four election timeouts, however slow the disks are",
                FlowDefect.ElectionTimeoutIsCapped
            ),
            CreateFlowMutant(
                "never-hands-over",
                "a leader whose disk has stopped keeps the role",
                FlowDefect.NeverHandsOver
            ),
            CreateFlowMutant(
                "alarm-skips-probe",
                "a closed connection deposes a living leader",
                FlowDefect.FalseAlarmSkipsProbe
            ),
            CreateFlowMutant(
                "pieces-wait-for-tick",
                "a snapshot travels at one piece per heartbeat interval",
                FlowDefect.PiecesWaitForTick
            ),
        ];

    private static Mutant CreateFlowMutant(string name, string what, FlowDefect defect) =>
        new(name, 5, what, new Defects { Flow = defect, SafetyOnly = true });
}
