namespace PaxosStore.Api.Consul.Json;

/// <summary>Omits a property, or each property of a type, while it is empty, like Go's <c>omitempty</c>.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Property)]
internal sealed class OmitEmptyAttribute : Attribute;

/// <summary>Hides a property from <c>?filter=</c>.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class NotFilterableAttribute : Attribute;

/// <summary>Lists request fields that are accepted and have no effect.</summary>
[AttributeUsage(AttributeTargets.Class, Inherited = false)]
internal sealed class IgnoredFieldsAttribute(params string[] names) : Attribute
{
    /// <summary>Stands for every unknown field.</summary>
    public const string Any = "*";

    public string[] Names => names;
}

/// <summary>Lists request fields that Consul supports and this server rejects unless they are empty.</summary>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
internal sealed class UnsupportedFieldsAttribute(string advice, params string[] names) : Attribute
{
    /// <summary>Tells the client what to do instead.</summary>
    public string Advice => advice;

    public string[] Names => names;
}
