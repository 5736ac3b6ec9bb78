namespace PaxosStore.Api.Consul.Json;

/// <summary>Suggested fixes that are included in errors about unsupported fields.</summary>
internal static class Advice
{
    internal const string NoMesh = "there is no service mesh, so register the service without Kind, Proxy and Connect";
    internal const string NoPeering = "there is only one datacenter, so remove the field";
    internal const string NoSocket = "register the service with an Address and a Port";
}
