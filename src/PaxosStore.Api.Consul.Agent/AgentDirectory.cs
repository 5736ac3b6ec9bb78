using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>The file of a <see cref="HostState"/>. It holds the tokens of the registrations.</summary>
internal sealed record SavedHost(string Node, string NodeId, HostService[] Services, HostCheck[] Checks);

/// <summary>The file of the <see cref="KnownRights"/>. It holds only digests of tokens.</summary>
internal sealed record SavedRights(bool IsOpen, Dictionary<string, TokenRights> Tokens);

[JsonSourceGenerationOptions(
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(ServiceConverter)]
)]
[JsonSerializable(typeof(SavedHost))]
[JsonSerializable(typeof(SavedRights))]
internal sealed partial class SavedJson : JsonSerializerContext;

/// <summary>
/// The agent's data directory. Only the agent's user can read its files, and each file is replaced as a whole or not at
/// all. An agent without a directory reads and writes nothing.
/// </summary>
internal sealed class AgentDirectory : IDisposable
{
    private readonly string? _path;
    private readonly FileStream? _lock;

    /// <exception cref="IOException">The directory can't be written, or another agent uses it.</exception>
    public AgentDirectory(AgentOptions options)
    {
        _path = options.DataDirectory;
        if (_path is null)
        {
            return;
        }

        try
        {
            Durable.CreateDirectory(_path);
            _lock = Durable.OpenPrivate(Path.Combine(_path, "LOCK"), FileMode.OpenOrCreate, FileShare.None);
        }
        catch (Exception e) when (IsFailure(e))
        {
            throw new IOException($"--data-dir: each agent needs a writable directory of its own: {e.Message}", e);
        }
    }

    internal static bool IsFailure(Exception e) => e is IOException or UnauthorizedAccessException;

    public void Dispose() => _lock?.Dispose();

    /// <summary>Returns the content of a file, or null if there is none.</summary>
    /// <exception cref="IOException">The file is unreadable or damaged.</exception>
    internal T? Read<T>(string name, JsonTypeInfo<T> type)
        where T : class
    {
        if (_path is null)
        {
            return null;
        }

        var path = Path.Combine(_path, name);
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(path), type) ?? throw new JsonException("it is empty");
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (Exception e) when (e is JsonException or ConsulException)
        {
            throw new IOException(
                $"{path} is damaged ({e.Message}): delete it, and the agent takes what the members know",
                e
            );
        }
    }

    /// <summary>Returns the ID that tells this directory from all others, or null if there is no directory.</summary>
    /// <exception cref="IOException">The ID can't be read or written.</exception>
    internal string? GetOrCreateId()
    {
        if (_path is null)
        {
            return null;
        }

        var path = Path.Combine(_path, "id");
        if (!File.Exists(path) || !Guid.TryParse(File.ReadAllText(path), out var id))
        {
            id = Guid.NewGuid();
            Durable.WriteFile(path, Encoding.ASCII.GetBytes($"{id}\n"));
        }

        return $"{id}";
    }

    /// <exception cref="IOException">The write failed.</exception>
    internal void Write(string name, ReadOnlySpan<byte> content)
    {
        if (_path is not null)
        {
            Durable.WriteFile(Path.Combine(_path, name), content);
        }
    }
}
