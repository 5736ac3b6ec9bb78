using Microsoft.AspNetCore.Components;
using MudBlazor;
using PaxosStore.Dashboard.Access;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>
/// Shows what undoing a revision would change, and undoes it. The plan is made once, so the revert writes exactly that,
/// or stops. Only the visitor's permissions are read again and again.
/// </summary>
public sealed partial class RevertDialog
{
    private const int MaxShown = 1000;
    private const int MaxValueBytes = 60;

    private Charged<RevertPlan?>? _plan;
    private IReadOnlySet<EntryDifference> _changedLater = new HashSet<EntryDifference>();
    private EntryDifference[] _rows = [];
    private int _done;
    private int _opened = -1;
    private string? _problem;
    private bool _isPlanned;
    private bool _hasBegun;
    private bool _isRunning;

    /// <summary>Gets or sets the tree.</summary>
    [Parameter]
    public TreeSource Source { get; set; } = null!;

    /// <summary>Gets or sets the entries to revert, as far as the revision has changed them.</summary>
    [Parameter]
    public EntryFilter Filter { get; set; } = null!;

    /// <summary>Gets or sets the revision to undo.</summary>
    [Parameter]
    public long Revision { get; set; }

    /// <summary>Gets or sets the number of entries of an earlier attempt that was interrupted, or null.</summary>
    [Parameter]
    public int? InterruptedCount { get; set; }

    [CascadingParameter]
    private IMudDialogInstance Dialog { get; set; } = null!;

    [Inject]
    private Drafts Drafts { get; set; } = null!;

    [Inject]
    private ISnackbar Snackbar { get; set; } = null!;

    internal static Task ShowAsync(
        Modals modals,
        TreeSource source,
        EntryFilter filter,
        long revision,
        int? interruptedCount = null
    )
    {
        var parameters = new DialogParameters<RevertDialog>
        {
            { dialog => dialog.Source, source },
            { dialog => dialog.Filter, filter },
            { dialog => dialog.Revision, revision },
            { dialog => dialog.InterruptedCount, interruptedCount },
        };
        var options = new DialogOptions { MaxWidth = MaxWidth.Medium };
        return modals.ShowAsync($"Revert revision {revision}?", parameters, options);
    }

    /// <inheritdoc/>
    protected override async Task OnInitializedAsync()
    {
        try
        {
            var latest = await Visitor.ReadAsync(ReadConsistency.Linearizable);
            _plan = await Visitor.ComputeAsync(latest, view => Source.ReadHistory(view)?.PlanUndo(Filter, Revision));
            if (_plan.Model is { } plan)
            {
                using var later = await Visitor.LoadAsync(latest, view =>
                    Source.ReadHistory(view)!.FindChangedLater(plan, Filter, Revision)
                );
                _changedLater = later.Model;
                _rows = [.. plan.Differences.OrderByDescending(WasChangedLater).Take(MaxShown)];
                _opened = Array.FindIndex(_rows, IsLong);
                _isPlanned = true;
            }
        }
        catch (KvException e)
        {
            _problem = e.Code is KvErrorCode.TooCostly or KvErrorCode.ReplyTooLarge
                ? "The revision is too large to revert at once. Search for a longer prefix, and revert that part."
                : Format.Error(e);
        }

        if (IsDisposed)
        {
            Release();
        }
    }

    private protected override Permit? Load(CallerView state)
    {
        if (!_isPlanned || _plan?.Model is not { } plan)
        {
            return null;
        }

        // Only an administrator reads compacted history.
        if (Revision <= state.View.CompactRevision)
        {
            Authenticator.ThrowIfError(state.View.Auth.CheckAdmin(state.Caller));
        }

        return Array.TrueForAll(_rows, row => Source.MayRead(state, row.Name))
            ? new Permit(plan.Differences.FirstOrDefault(row => !Source.MayWrite(state, row.Name, row.Target is null)))
            : throw new KvException(KvErrorCode.PermissionDenied);
    }

    private protected override void Release()
    {
        _plan?.Dispose();

        // The visitor has seen the outcome. If the page ends with its connection instead, this reaches no browser.
        if (!_isRunning && (_hasBegun || InterruptedCount is not null))
        {
            _ = InterruptedRevert.DropAsync(Drafts);
        }
    }

    private static ReadOnlyMemory<byte>? ValueOf(EntryState? entry) => entry?.Content.Value;

    private static bool IsLong(EntryDifference row) =>
        ValueOf(row.Present)?.Length > MaxValueBytes || ValueOf(row.Target)?.Length > MaxValueBytes;

    private static string Preview(ReadOnlyMemory<byte>? value, ReadOnlyMemory<byte>? other) =>
        value is { } bytes ? ValueDiff.Excerpt(bytes.Span, other.GetValueOrDefault().Span, MaxValueBytes) : "–";

    private bool WasChangedLater(EntryDifference row) => _changedLater.Contains(row);

    private async Task RevertAsync()
    {
        if (_hasBegun || _plan?.Model is not { } plan)
        {
            return;
        }

        _hasBegun = _isRunning = true;
        try
        {
            if (Filter.IsPrefix)
            {
                await InterruptedRevert.KeepAsync(Drafts, Source, Filter, Revision, plan.Differences.Length);
            }

            foreach (var command in plan.Commands())
            {
                var ids = Source.Space == KeySpace.Znodes ? Visitor.Znodes.Ids : [];
                await Visitor.ExecuteAsync(command with { Ids = ids });
                _done += command.Steps.Length;
            }

            await InterruptedRevert.DropAsync(Drafts);
            Snackbar.Add($"Reverted {Format.Count(_done, Source.Noun)}", Severity.Success);
            Dialog.Close();
        }
        catch (KvException e)
        {
            var lacksParent = e.Code == KvErrorCode.KeyNotFound;
            var reason = lacksParent ? "A parent is missing. Revert its deletion first." : Format.Error(e);
            var bound = e.Outcome == KvOutcome.Unknown ? "At least " : "";
            var progress = $"{bound}{_done:N0} of {plan.Differences.Length:N0}";
            _problem = $"{reason} {progress} were reverted. Revert the revision again for the rest.";
            if (IsDisposed)
            {
                Snackbar.Add(_problem, Severity.Error, options => options.RequireInteraction = true);
            }
        }
        finally
        {
            _isRunning = false;
        }
    }

    /// <summary>Shows that the visitor may still read the listed entries.</summary>
    /// <param name="Forbidden">An entry that the visitor may not write, or null.</param>
    public sealed record Permit(EntryDifference? Forbidden);
}
