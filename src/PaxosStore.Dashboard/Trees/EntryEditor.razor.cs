using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.Components.Routing;
using Microsoft.JSInterop;
using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>Edits the value of an entry, and resolves a conflict with other writers.</summary>
public sealed partial class EntryEditor
{
    // The saves that may still take effect, because they timed out or the connection ended. When one of them appears in
    // the store, the visitor has written it, and not somebody else.
    private string[] _unconfirmed = [];

    private ValueEditor _editor = null!;
    private byte[]? _mine;
    private long? _comparedRevision;
    private string? _problem;
    private bool _knowsUnconfirmed;
    private bool _isRejected;
    private bool _isBusy;

    /// <summary>Gets or sets the tree.</summary>
    [Parameter, EditorRequired]
    public TreeSource Source { get; set; } = null!;

    /// <summary>Gets or sets the name. It is empty if only the hash of a deleted entry's long name is known.</summary>
    [Parameter]
    public ReadOnlyMemory<byte> Name { get; set; }

    /// <summary>Gets or sets the entry as it is now, or null if the store knows nothing about it.</summary>
    [Parameter]
    public Entry? Entry { get; set; }

    /// <summary>Gets or sets the edit.</summary>
    [Parameter, EditorRequired]
    public Draft Draft { get; set; } = null!;

    /// <summary>Gets or sets the key under which the browser keeps the text.</summary>
    [Parameter, EditorRequired]
    public string DraftKey { get; set; } = "";

    /// <summary>Gets or sets the callback that reloads the entry, and continues the edit or ends it for null.</summary>
    [Parameter]
    public EventCallback<Draft?> OnChanged { get; set; }

    [Inject]
    private Modals Modals { get; set; } = null!;

    [Inject]
    private Drafts Drafts { get; set; } = null!;

    [Inject]
    private ISnackbar Snackbar { get; set; } = null!;

    private EntryVersion? Latest => Entry?.Current;

    private bool IsOutdated => Latest?.Revision != Draft.Base.Revision;

    private bool IsInConflict => _isRejected && IsOutdated;

    private bool IsComparisonDue =>
        (_isRejected || _unconfirmed.Length > 0) && _comparedRevision != (Latest?.Revision ?? 0);

    /// <inheritdoc/>
    protected override async Task OnInitializedAsync()
    {
        _unconfirmed = await Drafts.ReadUnconfirmedAsync(DraftKey);
        _knowsUnconfirmed = true;
    }

    /// <inheritdoc/>
    protected override async Task OnAfterRenderAsync(bool firstRender)
    {
        if (IsComparisonDue && _editor.IsLoaded && !_isBusy)
        {
            await CompareAsync();
            StateHasChanged();
        }
    }

    /// <summary>Identifies a save by its value, and by the version that it replaces, or 0 if it creates one.</summary>
    private static string IdOf(long replaced, ReadOnlySpan<byte> value) => $"{replaced} {Drafts.Hash(value)}";

    /// <summary>
    /// An equal value proves little: a save may get lost, and another client may then set the same flag. So the version
    /// must also come from the dashboard, and directly follow the one that the save has compared.
    /// </summary>
    private bool IsOwnSave(EntryVersion version)
    {
        if (
            _unconfirmed is []
            || version.Revision <= Draft.Base.Revision
            || version.Stamp.Author is { Source: not ChangeSource.Dashboard }
        )
        {
            return false;
        }

        // A Consul token sees no older versions.
        var previous = Entry!.Versions.FirstOrDefault(older => older.Revision < version.Revision) ?? Draft.Base;
        var replaced = version.Revision == version.CreateRevision ? 0 : previous.Revision;
        return _unconfirmed.Contains(IdOf(replaced, version.Value.Span));
    }

    private Task EndAsync() => OnChanged.InvokeAsync(null);

    /// <summary>Reads the text for the difference, and looks for an unconfirmed save among the new versions.</summary>
    private async Task CompareAsync()
    {
        _comparedRevision = Latest?.Revision ?? 0;
        _mine = await TryReadAsync();
        if (Entry?.Versions.FirstOrDefault(IsOwnSave) is not { } own)
        {
            return;
        }

        _unconfirmed = [];
        _problem = null;
        _isRejected = false;
        Snackbar.Add("Your save has taken effect", Severity.Success);
        var isComplete = _mine is not null && own.Value.Span.SequenceEqual(_mine);
        await OnChanged.InvokeAsync(isComplete ? null : Draft with { Base = own });
    }

    private async Task<byte[]?> TryReadAsync()
    {
        try
        {
            return await _editor.ReadAsync(Source.MaxBytes);
        }
        catch (Exception e) when (e is EditException or JSDisconnectedException)
        {
            // An invalid text has no value to compare. A save reports what is wrong with it.
            return null;
        }
    }

    private async Task OverwriteAsync()
    {
        var latest = Latest;
        var (verb, question, effect) = latest is null
            ? ("Create", $"Create this {Source.Noun} again?", Source.DescribeRecreation(Draft.Base))
            : ("Overwrite", "Overwrite the other change?", "Your value replaces the stored one.");
        if (await Modals.ConfirmAsync(verb, question, Names.Show(Name.Span), effect))
        {
            await SaveAsync(latest);
        }
    }

    private async Task SaveAsync(EntryVersion? expected)
    {
        if (_isBusy)
        {
            return;
        }

        _isBusy = true;
        _problem = null;
        StateHasChanged();
        try
        {
            await WriteAsync(await _editor.ReadAsync(Source.MaxBytes), expected);
        }
        catch (Exception e) when (e is KvException or EditException)
        {
            _problem = Format.Error(e);
        }
        finally
        {
            _isBusy = false;
        }
    }

    private async Task WriteAsync(byte[] value, EntryVersion? expected)
    {
        if (Name.IsEmpty)
        {
            throw new EditException($"The link has only a part of the name. Copy your text to a new {Source.Noun}.");
        }

        _comparedRevision = -1;
        var id = IdOf(expected?.Revision ?? 0, value);
        var flags = (expected ?? Draft.Base).Flags;
        try
        {
            _isRejected = !await Drafts.SendAsync(DraftKey, id, () =>
                Source.TrySaveAsync(Name, value, expected, flags)
            );
        }
        catch (KvException e) when (e.Outcome == KvOutcome.Unknown)
        {
            _unconfirmed = [.. _unconfirmed, id];
            throw;
        }

        if (!_isRejected)
        {
            Snackbar.Add("Saved", Severity.Success);
        }

        await OnChanged.InvokeAsync(_isRejected ? Draft : null);
    }

    private async Task ConfirmLeavingAsync(LocationChangingContext navigation)
    {
        var effect = "The value in the editor is not saved.";
        if (await Modals.ConfirmAsync("Discard", "Discard your changes?", Names.Show(Name.Span), effect))
        {
            await EndAsync();
        }
        else
        {
            navigation.PreventNavigation();
        }
    }
}
