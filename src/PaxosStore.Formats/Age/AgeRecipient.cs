namespace PaxosStore.Formats.Age;

/// <summary>A public X25519 key, to which files are encrypted.</summary>
public sealed class AgeRecipient
{
    private const string Prefix = "age";

    internal AgeRecipient(byte[] key) => Key = key;

    internal byte[] Key { get; }

    /// <summary>Parses a key of the form <c>age1...</c>. Returns null if it is invalid.</summary>
    public static AgeRecipient? TryParse(string text) =>
        Bech32.Decode(Prefix, text, AgeIdentity.KeyBytes) is { } key && AgeIdentity.Generate().Agree(key) is not null
            ? new AgeRecipient(key)
            : null;

    /// <inheritdoc/>
    public override string ToString() => Bech32.Encode(Prefix, Key);
}
