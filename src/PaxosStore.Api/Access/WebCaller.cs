using PaxosStore.Kv;
using PaxosStore.Kv.Keys;

namespace PaxosStore.Api;

/// <summary>What a web application says about a caller of the routes that it has mapped.</summary>
/// <param name="Name">The caller's name in the application, or null if only its user of the store names it.</param>
/// <param name="Keys">The most that the caller may do, or null if only its user limits it.</param>
/// <param name="NeedsUsers">
/// Whether the application relies on the store's users, so that the caller gets nothing without authentication.
/// </param>
internal sealed record WebCaller(string? Name, Confinement? Keys, bool NeedsUsers);
