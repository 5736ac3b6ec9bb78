using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.Json;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An object whose JSON ends with the revisions of its creation and its last change.</summary>
internal abstract record Indexed
{
    [NotFilterable, JsonPropertyOrder(int.MaxValue)]
    public long CreateIndex { get; set; }

    [NotFilterable, JsonPropertyOrder(int.MaxValue)]
    public long ModifyIndex { get; set; }
}
