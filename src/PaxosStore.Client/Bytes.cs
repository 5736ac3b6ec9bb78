using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace PaxosStore.Client;

/// <summary>A key or a value. Strings convert to it as UTF-8. Two instances are equal if their contents are.</summary>
/// <param name="memory">The contents. They are not copied, so do not change them while a request uses them.</param>
public readonly struct Bytes(ReadOnlyMemory<byte> memory) : IEquatable<Bytes>
{
    internal const string JsonNeedsReflection = "This overload uses reflection. Use the one that takes a JsonTypeInfo.";

    /// <summary>The contents.</summary>
    public ReadOnlyMemory<byte> Memory { get; } = memory;

    /// <summary>The number of bytes.</summary>
    public int Length => Memory.Length;

    /// <summary>Encodes a string as UTF-8.</summary>
    public static implicit operator Bytes(string text) => new(Encoding.UTF8.GetBytes(text));

    /// <summary>Wraps an array.</summary>
    public static implicit operator Bytes(byte[] bytes) => new(bytes);

    /// <summary>Wraps memory.</summary>
    public static implicit operator Bytes(ReadOnlyMemory<byte> bytes) => new(bytes);

    /// <summary>Whether the contents are equal.</summary>
    public static bool operator ==(Bytes left, Bytes right) => left.Equals(right);

    /// <summary>Whether the contents differ.</summary>
    public static bool operator !=(Bytes left, Bytes right) => !left.Equals(right);

    /// <summary>Serializes a value as JSON.</summary>
    [RequiresUnreferencedCode(JsonNeedsReflection)]
    [RequiresDynamicCode(JsonNeedsReflection)]
    public static Bytes Json<T>(T value, JsonSerializerOptions? options = null) =>
        JsonSerializer.SerializeToUtf8Bytes(value, options);

    /// <summary>Serializes a value as JSON, without reflection.</summary>
    public static Bytes Json<T>(T value, JsonTypeInfo<T> type) => JsonSerializer.SerializeToUtf8Bytes(value, type);

    /// <summary>Deserializes the contents as JSON.</summary>
    [RequiresUnreferencedCode(JsonNeedsReflection)]
    [RequiresDynamicCode(JsonNeedsReflection)]
    public T? ReadJson<T>(JsonSerializerOptions? options = null) => JsonSerializer.Deserialize<T>(Memory.Span, options);

    /// <summary>Deserializes the contents as JSON, without reflection.</summary>
    public T? ReadJson<T>(JsonTypeInfo<T> type) => JsonSerializer.Deserialize(Memory.Span, type);

    /// <summary>Copies the contents to a new array.</summary>
    public byte[] ToArray() => Memory.ToArray();

    /// <summary>Decodes the contents as UTF-8.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Memory.Span);

    /// <inheritdoc/>
    public bool Equals(Bytes other) => Memory.Span.SequenceEqual(other.Memory.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is Bytes other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Memory.Span);
        return hash.ToHashCode();
    }
}
