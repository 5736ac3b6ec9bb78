using PaxosStore.AkkaNet.Persistence;

namespace PaxosStore.AkkaNet;

/// <summary>The folders below <c>akka.paxos-store.key-prefix</c>.</summary>
/// <remarks>
/// <code>
/// clusters/{system}/roster           the nodes that survive
/// clusters/{system}/answers/{node}   an answer to a roll call
/// clusters/{system}/sessions/{node}  hangs on the node's session
/// clusters/{system}/stopping/{node}  the node is in its graceful shutdown
/// leases/{name}                      see <see cref="Sessions.LeaseKey"/>
/// persistence/{application}/         see <see cref="StreamKeys"/>
/// services/{name}/                   the registrations of the discovery
/// </code>
/// paxosctl compiles this file and the others that its project names, so they must not use Akka.
/// </remarks>
internal sealed class KeyLayout(string prefix)
{
    public const string RosterKey = "roster";
    public const string AnswerFolder = "answers/";
    public const string SessionFolder = "sessions/";
    public const string StoppingFolder = "stopping/";

    public string Clusters => $"{prefix}clusters/";

    public string Leases => $"{prefix}leases/";

    public string Applications => $"{prefix}persistence/";

    public string Cluster(string system) => $"{Clusters}{system}/";

    public string Application(string name) => $"{Applications}{StreamKeys.Escape(name)}/";

    public string Service(string name) => $"{prefix}services/{Uri.EscapeDataString(name)}/";
}
