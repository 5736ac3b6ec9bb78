using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>
/// The memory of one running probe: its check, its connection and what its target sends. All probes count as one user.
/// A probe that loses its memory is cancelled and has no result, because that says nothing about its target.
/// </summary>
internal sealed class ProbeMemory : MemoryHolder
{
    /// <summary>The name under which probes hold memory and take turns.</summary>
    public const string User = "health checks";

    private readonly CancellationTokenSource _cancellation = new();

    public ProbeMemory(MemoryAccount account)
        : base(account)
    {
        Owner = User;
        Open();
    }

    /// <summary>Gets a token that is cancelled when the member needs the memory.</summary>
    public CancellationToken Cancelled => _cancellation.Token;

    /// <exception cref="OperationCanceledException">The member has no memory for it.</exception>
    public void Charge(long bytes)
    {
        if (!TryCharge(bytes))
        {
            OnCancelled();
            throw new OperationCanceledException(Cancelled);
        }
    }

    protected override void OnCancelled() => _ = _cancellation.CancelAsync();
}
