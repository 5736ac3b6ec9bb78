namespace PaxosStore.AkkaNet;

/// <summary>
/// The key of the facade actor in the <c>ActorRegistry</c>. Inject <c>IRequiredActor&lt;PaxosStoreFacade&gt;</c>.
/// </summary>
public sealed class PaxosStoreFacade
{
    private PaxosStoreFacade() { }
}
