using Grpc.Core;

namespace PaxosStore.Cli;

/// <summary>Adds a suggested action to error messages from the cluster.</summary>
internal static class Hints
{
    private const string Prefix = "etcdserver: ";

    private static readonly (string Text, string NextStep)[] KnownErrors =
    [
        (
            "not enough started members",
            "start the members that are down ('paxosctl status' shows which) or add a member before removing one"
        ),
        (
            "in sync with leader",
            "make sure that the member is running, and wait until 'paxosctl status' shows that it has caught up"
        ),
        ("can only promote a learner member", "the member is already a voting member; see 'paxosctl member list'"),
        (
            "too many learner members",
            "promote or remove an existing non-voting member ('paxosctl member list'), or start the members "
                + "with a higher --max-learners"
        ),
        ("Peer URLs already exists", "'paxosctl member list' shows which member uses the URL"),
        ("member not found", "'paxosctl member list' shows the member IDs"),
        ("given member URLs are invalid", "one address of the form http://host:port or https://host:port is expected"),
        ("bad leader transferee", "only a voting member can become the leader; see 'paxosctl member list'"),
        ("not leader", "the leader has just changed: try again"),
        ("another membership change", "wait a moment and try again"),
        (
            "database space exceeded",
            "delete keys and compact ('paxosctl compact REVISION'), then 'paxosctl alarm disarm'"
        ),
        ("corrupt cluster", "'paxosctl hashkv' shows which member differs: replace it, then 'paxosctl alarm disarm'"),
        ("rpc not supported for learner", "this member is non-voting: specify a voting member with --endpoints"),
        ("user name is empty", "authentication is enabled: specify a user with --user NAME:PASSWORD or PAXOSCTL_USER"),
        (
            "invalid user ID or password",
            "check the user name and password. To reset the root password, see 'paxosctl auth-off --help'"
        ),
        ("permission denied", "this command requires a user with the root role: specify one with --user"),
        ("no leader", "a majority of the members must be running and connected; check 'paxosctl status'"),
        (
            "request timed out",
            "the request may have been applied, so check before you retry; 'paxosctl status' shows the state "
                + "of the members"
        ),
        ("has been compacted", "'paxosctl status' shows the current revision"),
        ("is a future revision", "'paxosctl status' shows the current revision"),
    ];

    internal static string Explain(RpcException refused)
    {
        var detail = refused.Status.Detail;
        if (refused.StatusCode == StatusCode.Unimplemented)
        {
            return $"the server does not support this request ({detail}): check that its version matches paxosctl";
        }

        if (refused.StatusCode == StatusCode.DeadlineExceeded)
        {
            return "request timed out: 'paxosctl status' shows the state of the members; increase --timeout to wait "
                + "longer";
        }

        var text = detail.StartsWith(Prefix, StringComparison.Ordinal) ? detail[Prefix.Length..] : detail;
        var known = KnownErrors.FirstOrDefault(hint => text.Contains(hint.Text, StringComparison.Ordinal));
        return known.NextStep is null ? $"{text} ({refused.StatusCode})" : $"{text}: {known.NextStep}";
    }

    /// <summary>Returns true if the member is unavailable, or false if it rejected the request.</summary>
    internal static bool IsUnreachable(RpcException failure) =>
        failure.StatusCode
            is not (StatusCode.InvalidArgument or StatusCode.PermissionDenied or StatusCode.Unauthenticated);

    /// <summary>Returns a short description of a connection failure.</summary>
    internal static string ExplainUnreachable(RpcException failure) =>
        failure.StatusCode switch
        {
            StatusCode.DeadlineExceeded => "request timed out",
            _ when failure.Status.DebugException?.GetBaseException() is OperationCanceledException =>
                "connection timed out",
            _ when failure.Status.DebugException is { } cause => cause.GetBaseException().Message,
            _ => failure.Status.Detail,
        };
}
