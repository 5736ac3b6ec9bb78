namespace PaxosStore.Kv.Auth;

/// <summary>Limits the names of users and roles.</summary>
internal static class AuthName
{
    // A backup stores each name as a bbolt key, and this is bbolt's limit.
    private const int MaxBytes = 32_768;

    public static bool FitsLimit(string name) => System.Text.Encoding.UTF8.GetByteCount(name) <= MaxBytes;
}
