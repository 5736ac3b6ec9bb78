using PaxosStore.Formats;
using PaxosStore.Formats.Age;

namespace PaxosStore.Cli.Snapshots;

/// <summary>The file with the private key of encrypted backups.</summary>
internal static class BackupKey
{
    /// <summary>Writes a new key that only its owner can read, and returns its public part.</summary>
    /// <exception cref="CtlException">The file exists.</exception>
    internal static AgeRecipient Create(string file)
    {
        if (Path.Exists(file))
        {
            throw new CtlException($"{file} exists, and backups may depend on it: choose another file");
        }

        var identity = AgeIdentity.Generate();
        Durable.WriteFile(file, identity.FormatFile());
        return identity.Recipient;
    }

    /// <exception cref="CtlException">The file has no key.</exception>
    internal static IReadOnlyList<AgeIdentity> Read(string file)
    {
        try
        {
            return AgeIdentity.ParseFile(File.ReadAllText(file));
        }
        catch (FormatException e)
        {
            throw new CtlException($"{file} is no private key: {e.Message}");
        }
    }

    internal static string Advise(string file) =>
        $"Only {file} can decrypt the backups. Keep it in two places that outlive the site,\n"
        + "such as a password manager and a safe, and never on a member's host or in the bucket.";
}
