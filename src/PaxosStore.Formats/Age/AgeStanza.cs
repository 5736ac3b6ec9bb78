namespace PaxosStore.Formats.Age;

/// <summary>An entry of a file's header. Every reader skips the types that it does not know.</summary>
/// <param name="Words">The type, and then the arguments.</param>
/// <param name="Body">The content. A writer puts it on one line, so it has at most 47 bytes.</param>
internal sealed record AgeStanza(string[] Words, byte[] Body);
