using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Microsoft.JSInterop;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>An edit of an entry. Its text is in the browser.</summary>
/// <param name="Base">The version that a save may replace. It has no value if the draft is restored.</param>
/// <param name="Format">The form of the text.</param>
public sealed record Draft(EntryVersion Base, EditFormat Format)
{
    /// <summary>Gets whether the draft is from an earlier load of the page.</summary>
    public bool IsRestored { get; private init; }

    /// <summary>Reverses <see cref="Serialize"/>. Returns null for any other text.</summary>
    internal static Draft? Parse(string? text)
    {
        if (
            text?.Split(' ') is not [var format, var number, var revision, var created, var flags, var isTemporary]
            || !Enum.TryParse<EditFormat>(format, out var editFormat)
            || Array.ConvertAll([number, revision, created, flags], ToNumber) is not [{ } n, { } r, { } c, { } f]
        )
        {
            return null;
        }

        var version = new EntryVersion(Stored: default, (long)n, (long)r, (long)c, Stamp: default)
        {
            Flags = f,
            IsTemporary = isTemporary == bool.TrueString,
        };
        return new Draft(version, editFormat) { IsRestored = true };

        static ulong? ToNumber(string digits) =>
            ulong.TryParse(digits, CultureInfo.InvariantCulture, out var value) ? value : null;
    }

    internal string Serialize() =>
        $"{Format} {(ulong)Base.Number} {Base.Revision} {Base.CreateRevision} {Base.Flags} {Base.IsTemporary}";
}

/// <summary>The texts that the visitor's tab keeps by key. See <c>drafts.js</c>.</summary>
internal sealed class Drafts(IJSRuntime js)
{
    private const int MaxUnconfirmed = 16;

    /// <summary>
    /// Returns who owns the drafts of a page. A name is not enough: a user may be deleted and its name given to
    /// somebody else, and a tunnel's address may lead to another cluster tomorrow.
    /// </summary>
    public static string OwnerOf(ulong clusterId, CallerView state)
    {
        var user = state.Caller is { } caller ? state.View.Auth.Users.GetValueOrDefault(caller.User) : null;
        return Hash(Encoding.UTF8.GetBytes($"{clusterId} {user?.AddedAt} {state.Caller?.User}"));
    }

    /// <summary>Returns a short text that stands for a name or a value of any length.</summary>
    public static string Hash(ReadOnlySpan<byte> bytes) => Convert.ToHexString(SHA256.HashData(bytes));

    /// <summary>Deletes the drafts of all other owners. It must complete before any other method is called.</summary>
    public Task OpenAsync(string owner) => UnlessGoneAsync(() => js.InvokeAsync<string>("drafts.open", owner));

    public Task<bool> HasAsync(string key) => UnlessGoneAsync(() => js.InvokeAsync<bool>("drafts.has", key));

    /// <summary>Reads a short text. A message of the browser is limited to 32 KiB.</summary>
    public Task<string?> ReadAsync(string key) => UnlessGoneAsync(() => js.InvokeAsync<string>("drafts.read", key));

    public Task KeepAsync(string key, string text) =>
        UnlessGoneAsync(() => js.InvokeAsync<string>("drafts.keep", key, text));

    public Task DropAsync(string key) => UnlessGoneAsync(() => js.InvokeAsync<string>("drafts.drop", key));

    /// <summary>Returns the edit whose text has a key, or null if nothing was typed.</summary>
    public async Task<Draft?> FindEditAsync(string key) =>
        await HasAsync(key) ? Draft.Parse(await ReadAsync(BaseOf(key))) : null;

    /// <summary>
    /// Stores the version on which a text is based. Without it, a save after a reload would silently replace whatever
    /// others have written since the edit began.
    /// </summary>
    public Task KeepEditAsync(string key, Draft draft) => KeepAsync(BaseOf(key), draft.Serialize());

    public Task DropEditAsync(string key) =>
        Task.WhenAll(DropAsync(key), DropAsync(BaseOf(key)), DropAsync(UnconfirmedOf(key)));

    /// <summary>Returns the writes of a draft that were sent, and whose outcome is unknown.</summary>
    public async Task<string[]> ReadUnconfirmedAsync(string key) =>
        (await ReadAsync(UnconfirmedOf(key)) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>
    /// Sends a write of a draft, which counts as unconfirmed until its outcome is known. The browser learns that first,
    /// because the connection may end at any moment after the write has left.
    /// </summary>
    /// <param name="key">The key of the draft.</param>
    /// <param name="id">One short line that identifies the write.</param>
    /// <param name="write">Sends it.</param>
    public async Task<bool> SendAsync(string key, string id, Func<Task<bool>> write)
    {
        var earlier = (await ReadUnconfirmedAsync(key)).TakeLast(MaxUnconfirmed).ToList();
        await KeepAsync(UnconfirmedOf(key), string.Join('\n', earlier.Union([id])));
        var hasFailed = false;
        try
        {
            hasFailed = !await write();
            return !hasFailed;
        }
        catch (Exception e) when (e is EditException or KvException { Outcome: KvOutcome.DidNotHappen })
        {
            hasFailed = true;
            throw;
        }
        finally
        {
            // After a success, the mark goes with the draft. A reload before that must find both or neither.
            if (hasFailed)
            {
                await KeepAsync(UnconfirmedOf(key), string.Join('\n', earlier));
            }
        }
    }

    private static string UnconfirmedOf(string key) => $"unconfirmed writes of {key}";

    private static string BaseOf(string key) => $"base of {key}";

    private static async Task<T?> UnlessGoneAsync<T>(Func<ValueTask<T>> call)
    {
        try
        {
            return await call();
        }
        catch (JSDisconnectedException)
        {
            // This page has ended. The next one finds the drafts as they are.
            return default;
        }
    }
}
