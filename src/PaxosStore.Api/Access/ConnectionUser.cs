namespace PaxosStore.Api;

/// <summary>A feature of a connection whose transport vouches for its user, as an embedded member's does.</summary>
internal sealed record ConnectionUser(string Name);
