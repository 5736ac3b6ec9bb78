namespace PaxosStore.Dashboard.Access;

/// <summary>A model, and the account that pays for its memory while a page shows it.</summary>
internal sealed record Charged<T>(T Model, RequestAccount Account) : IDisposable
{
    public void Dispose() => Account.Dispose();
}

/// <summary>A model whose page keeps far more memory than its read has allocated.</summary>
internal interface IRendered
{
    /// <summary>Gets an upper bound for the texts and elements that the page makes from the model.</summary>
    long RenderedBytes { get; }
}
