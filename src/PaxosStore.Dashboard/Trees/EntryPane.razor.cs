using Microsoft.AspNetCore.Components;
using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>Shows one key or znode. Every change is a compare-and-set against the version that was shown.</summary>
public sealed partial class EntryPane
{
    private ReadOnlyMemory<byte> _name;
    private Draft? _draft;
    private string? _problem;

    // The entry's revision when a write timed out. "It may still take effect" is outdated once the entry has changed.
    private long? _uncertainAt;
    private bool _hasFiles;
    private bool _searchesFiles;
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
    private Modals Modals { get; set; } = null!;

    [Inject]
    private Drafts Drafts { get; set; } = null!;

    [Inject]
    private ISnackbar Snackbar { get; set; } = null!;

    private string Heading => Names.Show(Names.Parse(Name)) + (string.IsNullOrEmpty(Hash) ? "" : "…");

    private string DraftKey => Links.To(Source.Page, ("name", Names.Escape(Names.Parse(Name))), ("hash", Hash));

    private Entry? Entry => Model?.Entry;

    private long LatestRevision => Entry?.Current?.Revision ?? 0;

    /// <inheritdoc/>
    protected override async Task OnInitializedAsync() => _draft = await Drafts.FindEditAsync(DraftKey);

    private protected override Selection Load(CallerView state)
    {
        _hasFiles = !Visitor.UsesToken && state.View.CompactRevision > state.View.Cluster.HistoryStart;
        _name = _name.IsEmpty ? Source.Resolve(state, Name, Hash).GetValueOrDefault() : _name;
        return new Selection(_name.IsEmpty ? null : Source.Find(state, _name, _searchesFiles));
    }

    private Age AgeOf(Stamp stamp) => Age.Of(stamp.UnixMs, Time);

    private string Describe(Stamp? deletion) =>
        (deletion is { UnixMs: not 0 } dated ? $" on {AgeOf(dated).WithClockTime()}" : "")
        + (deletion?.Author is { } author ? $" by {Format.Author(author)}" : "");

    private string LinkTo(EntryVersion? version) =>
        Links.To(Source.Page, ("prefix", Prefix), ("name", Name), ("hash", Hash), ("revision", $"{version?.Revision}"));

    private Task SearchFilesAsync()
    {
        _searchesFiles = true;
        return ReloadAsync();
    }

    private async Task BeginEditAsync(EntryVersion version)
    {
        var draft = new Draft(version, EditFormats.For(version.Value.Span));
        await Drafts.DropEditAsync(DraftKey);
        await Drafts.KeepEditAsync(DraftKey, draft);
        _problem = null;
        _draft = draft;
    }

    private async Task ContinueEditAsync(Draft? draft)
    {
        await (draft is null ? Drafts.DropEditAsync(DraftKey) : Drafts.KeepEditAsync(DraftKey, draft));
        await ReloadAsync();
        _draft = draft;
    }

    private async Task RestoreAsync(Entry entry, EntryVersion version)
    {
        const string Replaces = "Its value is written as a new version. The current value stays in the history.";
        var effect = entry.Current switch
        {
            null => Source.DescribeRecreation(version),
            { } current when current.Flags == version.Flags => Replaces,
            { IsTemporary: true } locked =>
                $"{Replaces} The key has a lease or a session, so its flags stay {locked.Flags}.",
            { } current => $"{Replaces} The flags change from {current.Flags} to {version.Flags}.",
        };
        if (await Modals.ConfirmAsync("Restore", $"Restore version {version.Number}?", Heading, effect))
        {
            var value = version.Value.ToArray();
            await WriteAsync("Restored", () => Source.TrySaveAsync(entry.Name, value, entry.Current, version.Flags));
        }
    }

    private async Task DeleteAsync(Entry entry, EntryVersion version)
    {
        if (
            await Modals.ConfirmAsync(
                "Delete",
                $"Delete this {Source.Noun}?",
                Heading,
                "Clients see the deletion at once."
            )
        )
        {
            await WriteAsync("Deleted", () => Source.TryDeleteAsync(entry.Name, version));
        }
    }

    private async Task UndeleteAsync(Entry entry)
    {
        var filter = new EntryFilter(Source.Space, entry.Name, IsPrefix: false);
        await RevertDialog.ShowAsync(Modals, Source, filter, entry.Versions[0].Deletion!.Revision);
        await ReloadAsync();
    }

    private async Task WriteAsync(string success, Func<Task<bool>> write)
    {
        if (_isBusy)
        {
            return;
        }

        _isBusy = true;
        _problem = null;
        _uncertainAt = null;
        var before = LatestRevision;
        try
        {
            if (await write())
            {
                Snackbar.Add(success, Severity.Success);
            }
            else
            {
                _problem = $"Conflict: this {Source.Noun} was changed or deleted first. Nothing was written.";
            }
        }
        catch (Exception e) when (e is KvException or EditException)
        {
            _problem = Format.Error(e);
            _uncertainAt = e is KvException { Outcome: KvOutcome.Unknown } ? before : null;
        }
        finally
        {
            _isBusy = false;
        }

        await ReloadAsync();
    }
}
