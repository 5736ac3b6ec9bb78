namespace PaxosStore.Platform;

/// <summary>The home directory, in which the runtime looks for certificate stores before it builds a chain.</summary>
public static class HomeDirectory
{
    /// <summary>
    /// Sets <c>HOME</c> if it is missing. Without it, TLS fails for a user ID that has no entry in /etc/passwd.
    /// </summary>
    public static void EnsureSet()
    {
        if (OperatingSystem.IsWindows() || Environment.GetEnvironmentVariable("HOME") is { Length: > 0 })
        {
            return;
        }

        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        Environment.SetEnvironmentVariable("HOME", home.Length > 0 ? home : "/");
    }
}
