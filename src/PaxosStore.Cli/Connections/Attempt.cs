using PaxosStore.Client;

namespace PaxosStore.Cli.Connections;

/// <summary>The result of a request, or its failure.</summary>
internal readonly record struct Attempt<T>(T? Value, PaxosStoreException? Failure);

/// <summary>Awaits requests whose failure is part of a command's result.</summary>
internal static class Attempt
{
    internal static async Task<Attempt<T>> TryAsync<T>(this Task<T> request)
    {
        try
        {
            return new(await request, null);
        }
        catch (PaxosStoreException e)
        {
            return new(default, e);
        }
    }
}
