using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Routing;
using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>Shows one key or znode. Every change is a compare-and-set against the version that was shown.</summary>
public sealed partial class EntryPane
{
    private Edit? _edit;
    private ValueEditor _editor = null!;
    private string? _problem;
    private bool _isBusy;

    /// <summary>Gets or sets the tree.</summary>
    [Parameter, EditorRequired]
    public TreeSource Source { get; set; } = null!;

    /// <summary>Gets or sets the escaped name, or its beginning if there is a <see cref="Hash"/>.</summary>
    [Parameter, EditorRequired]
    public string Name { get; set; } = "";

    /// <summary>Gets or sets the hash of a long name, or null.</summary>
    [Parameter]
    public string? Hash { get; set; }

    /// <summary>Gets or sets the revision that is selected in the history, or null to show the value.</summary>
    [Parameter]
    public string? Revision { get; set; }

    /// <summary>Gets or sets the search text, which links preserve.</summary>
    [Parameter]
    public string? Prefix { get; set; }

    [Inject]
    private IDialogService Dialogs { get; set; } = null!;

    [Inject]
    private ISnackbar Snackbar { get; set; } = null!;

    private string Heading => string.IsNullOrEmpty(Hash) ? Name : Name + "…";

    private Entry? Entry => Model?.Entry;

    private protected override Selection Load(CallerView state) =>
        new(Source.Resolve(state, Name, Hash) is { } name ? Source.Find(state, name) : null);

    private Age AgeOf(EntryVersion version) => Age.Of(version.Stamp.UnixMs, Time);

    private string Describe(Stamp? deletion) =>
        deletion is { Author: { } author, UnixMs: var time } ? $" {Age.Of(time, Time)} ({Format.Author(author)})" : "";

    private string LinkTo(EntryVersion? version) =>
        Links.To(Source.Page, ("prefix", Prefix), ("name", Name), ("hash", Hash), ("revision", $"{version?.Revision}"));

    private void BeginEdit(Entry entry, EntryVersion version)
    {
        _problem = null;
        _edit = new Edit(entry.Name, version);
    }

    private void EndEdit()
    {
        _problem = null;
        _edit = null;
    }

    private Task SaveAsync(Edit edit, EntryVersion? expected) => WriteAsync("Saved", async () =>
        {
            var value = await _editor.ReadAsync(Source.MaxBytes);
            var isSaved = await Source.TrySaveAsync(edit.Name, value, expected);
            _edit = isSaved ? null : edit with { Rejected = value };
            return isSaved;
        });

    private async Task OverwriteAsync(Edit edit, EntryVersion? latest)
    {
        if (await ConfirmAsync("Overwrite", "Overwrite the other change?", "Your value replaces the stored one."))
        {
            await SaveAsync(edit, latest);
        }
    }

    private async Task RestoreAsync(Entry entry, EntryVersion version)
    {
        var effect = "Its value is written as a new version. The current value stays in the history.";
        if (await ConfirmAsync("Restore", $"Restore version {version.Number}?", effect))
        {
            await WriteAsync("Restored", () => Source.TrySaveAsync(entry.Name, version.Value.ToArray(), entry.Current));
        }
    }

    private async Task DeleteAsync(Entry entry, EntryVersion version)
    {
        if (await ConfirmAsync("Delete", $"Delete this {Source.Noun}?", "Clients see the deletion at once."))
        {
            await WriteAsync("Deleted", () => Source.TryDeleteAsync(entry.Name, version));
        }
    }

    private async Task ConfirmLeavingAsync(LocationChangingContext navigation)
    {
        if (await ConfirmAsync("Discard", "Discard your changes?", "The value in the editor is not saved."))
        {
            EndEdit();
        }
        else
        {
            navigation.PreventNavigation();
        }
    }

    private async Task<bool> ConfirmAsync(string verb, string question, string effect)
    {
        var parameters = new DialogParameters<ConfirmDialog>
        {
            { dialog => dialog.Subject, Heading },
            { dialog => dialog.Effect, effect },
            { dialog => dialog.Verb, verb },
        };
        var shown = await Dialogs.ShowAsync<ConfirmDialog>(question, parameters);
        return await shown.Result is { Canceled: false };
    }

    private async Task WriteAsync(string success, Func<Task<bool>> write)
    {
        if (_isBusy)
        {
            return;
        }

        _isBusy = true;
        _problem = null;
        try
        {
            if (await write())
            {
                Snackbar.Add(success, Severity.Success);
            }
            else
            {
                _problem = $"Conflict: somebody else changed this {Source.Noun} first. Nothing was written.";
            }
        }
        catch (Exception e) when (e is KvException or EditException)
        {
            _problem = Format.Error(e);
        }
        finally
        {
            _isBusy = false;
        }

        await ReloadAsync();
    }

    /// <summary>An edit in progress.</summary>
    /// <param name="Name">The name of the entry.</param>
    /// <param name="Base">The version at the start of the edit.</param>
    /// <param name="Rejected">The value that could not be saved because of a conflict, or null.</param>
    private sealed record Edit(ReadOnlyMemory<byte> Name, EntryVersion Base, byte[]? Rejected = null);
}
