using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Cluster;
using Akka.Configuration;

namespace PaxosStore.AkkaNet;

/// <summary>The result of a read, with the revision and the ballot round of the state that it saw.</summary>
public sealed record KvReply<T>(T Result, long Revision, ulong Term)
    where T : KvOpResult;

/// <summary>
/// A PaxosStore client for any other node of the members' Akka cluster. It writes, reads, watches and leases through
/// the facade actor of a member, and turns to another member when that one fails. Safe for use from any thread; one per
/// ActorSystem is enough.
/// <para>
/// A write goes to one member, and to another one only when the first answered that the write did not and will not
/// happen. If the reply is lost, the client throws a <see cref="KvException"/> with <see cref="KvOutcome.Unknown"/>. It
/// repeats reads until they time out.
/// </para>
/// </summary>
public sealed class PaxosStoreClient : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private readonly MemberChoice _members;
    private readonly TimeProvider _time;
    private int _pending;

    /// <summary>
    /// Creates a client that finds the members by their role in the Akka cluster, which <paramref name="system"/> has
    /// joined or is about to join.
    /// </summary>
    /// <exception cref="InvalidOperationException">The system itself carries the role of the members.</exception>
    public PaxosStoreClient(ActorSystem system, PaxosStoreClientOptions? options = null)
        : this(system, Discover(system), options, TimeProvider.System) { }

    /// <summary>
    /// Creates a client of the members at <paramref name="members"/>, whatever the state of the Akka cluster.
    /// </summary>
    public PaxosStoreClient(ActorSystem system, IReadOnlyList<Address> members, PaxosStoreClientOptions? options = null)
        : this(system, members, options, TimeProvider.System) { }

    internal PaxosStoreClient(
        ActorSystem system,
        IReadOnlyList<Address> members,
        PaxosStoreClientOptions? options,
        TimeProvider time
    )
        : this(system, () => members, options, time)
    {
        ArgumentNullException.ThrowIfNull(members);
        ArgumentOutOfRangeException.ThrowIfZero(members.Count, nameof(members));
    }

    private PaxosStoreClient(
        ActorSystem system,
        Func<IReadOnlyList<Address>> members,
        PaxosStoreClientOptions? options,
        TimeProvider time
    )
    {
        ArgumentNullException.ThrowIfNull(system);
        Options = options ?? new PaxosStoreClientOptions();
        Options.Check();
        _time = time;
        _members = new MemberChoice(members, time);
        Link = new FacadeLink(system, time);
    }

    /// <summary>The name of every ActorSystem in the Akka cluster.</summary>
    public static string SystemName => AkkaNames.SystemName;

    /// <summary>The role of PaxosStore's members in the Akka cluster. Give it to no other node.</summary>
    public static string MemberRole => AkkaNames.MemberRole;

    /// <summary>
    /// The settings that the client's ActorSystem needs beside its own: <c>Config.WithFallback(own)</c>. They bind the
    /// serializer of the facade's messages, connect as members do, raise the largest frame to the members', and refuse
    /// messages without a bound serializer rather than send them as JSON.
    /// </summary>
    public static Config Config { get; } =
        ConfigurationFactory.ParseString(
            """
            akka {
              actor {
                provider = cluster
                serialization-settings.allow-unregistered-types = false
                serializers.paxosstore = "PaxosStore.AkkaNet.FacadeSerializer, PaxosStore.Akka"
                serialization-bindings {
                  "PaxosStore.Kv.FacadeRequest, PaxosStore.Kv" = paxosstore
                  "PaxosStore.Kv.FacadeReply, PaxosStore.Kv" = paxosstore
                }
              }
              remote {
                retry-gate-closed-for = 500ms
                use-passive-connections = off
                dot-netty.tcp {
                  connection-timeout = 5s
                  maximum-frame-size = 8MiB
                  send-buffer-size = 16MiB
                  receive-buffer-size = 16MiB
                }
              }
            }
            """
        );

    internal PaxosStoreClientOptions Options { get; }

    internal FacadeLink Link { get; }

    internal TimeProvider Time => _time;

    /// <summary>Agrees on a command. Completes once the asked member has applied it.</summary>
    /// <exception cref="KvException">
    /// The store refused the command or did not decide it in time. The outcome tells whether it may have happened.
    /// </exception>
    /// <exception cref="OperationCanceledException">The token fired. The outcome is unknown.</exception>
    public async Task<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(command);
        return (await RunAsync(Request(command), attemptTimeout: null, cancellationToken).ConfigureAwait(false)).Result;
    }

    /// <summary>Reads keys.</summary>
    /// <exception cref="KvException">
    /// The revision is compacted or in the future, or no member could serve it in time.
    /// </exception>
    public Task<KvReply<RangeResult>> RangeAsync(
        RangeOp range,
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(range);
        return ReadAsync<RangeResult>(range, consistency, cancellationToken);
    }

    /// <summary>Runs a transaction: as a linearizable read when it writes nothing, else as a write.</summary>
    /// <exception cref="KvException">As for <see cref="RangeAsync"/> and <see cref="ExecuteAsync"/>.</exception>
    public async Task<KvReply<TxnResult>> TxnAsync(TxnOp txn, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(txn);
        if (txn.IsReadOnly)
        {
            return await ReadAsync<TxnResult>(txn, ReadConsistency.Linearizable, cancellationToken)
                .ConfigureAwait(false);
        }

        return Reply<TxnResult>(await ExecuteAsync(new WriteCommand(txn), cancellationToken).ConfigureAwait(false));
    }

    /// <summary>
    /// Delivers the events of some keys from a revision on: each once, in order, even when members fail. Nothing is
    /// buffered ahead, so a slow consumer slows only its own watch. Watching starts with the first
    /// <c>MoveNextAsync</c>; use <see cref="OpenWatchAsync"/> to know when it has started.
    /// </summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.Compacted"/>: the next revision is compacted.</exception>
    public async IAsyncEnumerable<KvEventBatch> WatchAsync(
        WatchSpec spec,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await using var watch = await OpenWatchAsync(spec, cancellationToken).ConfigureAwait(false);
        while (true)
        {
            yield return await watch.NextAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Opens a watch. Once this completes, the watch will deliver every event after
    /// <see cref="PaxosStoreWatch.Revision"/>.
    /// </summary>
    /// <exception cref="KvException">No member answered in time.</exception>
    public async Task<PaxosStoreWatch> OpenWatchAsync(WatchSpec spec, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(spec);
        var watch = new PaxosStoreWatch(this, spec, TakePlace());
        try
        {
            await watch.OpenAsync(Options.RequestTimeout, cancellationToken).ConfigureAwait(false);
            return watch;
        }
        catch
        {
            await watch.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Grants a key lease and keeps it alive until it is disposed or lost.</summary>
    /// <param name="ttl">Whole seconds, at least 2.</param>
    /// <param name="cancellationToken">Gives up the grant, not the lease.</param>
    /// <exception cref="KvException">
    /// As for <see cref="ExecuteAsync"/>. A lease that was granted although this throws ends by its TTL.
    /// </exception>
    public async Task<PaxosStoreLease> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(ttl, TimeSpan.FromSeconds(2));
        var before = _time.GetTimestamp();
        var granted = (LeaseGrantResult)
            await ExecuteAsync(new LeaseGrantCommand(0, (long)ttl.TotalSeconds), cancellationToken)
                .ConfigureAwait(false);
        ttl = TimeSpan.FromSeconds(granted.TtlSeconds);
        if (_time.GetElapsedTime(before) > ttl / 3)
        {
            // The grant took so long that little of the TTL may be left, so the client renews the lease before it
            // returns it.
            before = _time.GetTimestamp();
            var alive = await PaxosStoreLease
                .RenewAsync(this, granted.Id, ttl, cancellationToken)
                .ConfigureAwait(false);
            if (!alive)
            {
                throw new KvException(KvErrorCode.LeaseNotFound);
            }
        }

        return new PaxosStoreLease(this, granted, before);
    }

    /// <summary>Ends the client. Requests that still wait time out.</summary>
    public ValueTask DisposeAsync()
    {
        Link.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>Runs a command that does no harm when it happens twice.</summary>
    internal async Task<KvResult> ExecuteRepeatableAsync(
        KvCommand command,
        TimeSpan maxWait,
        CancellationToken cancellationToken
    )
    {
        var attempt = maxWait < Options.AttemptTimeout ? maxWait : Options.AttemptTimeout;
        return (await RunAsync(Request(command), attempt, cancellationToken).ConfigureAwait(false)).Result;
    }

    internal Address? ChooseMember() => _members.Choose();

    internal void Suspect(Address member) => _members.Suspect(member);

    private static Func<IReadOnlyList<Address>> Discover(ActorSystem system)
    {
        ArgumentNullException.ThrowIfNull(system);
        var cluster = Cluster.Get(system);
        if (cluster.SelfRoles.Contains(MemberRole))
        {
            throw new InvalidOperationException(
                $"this ActorSystem carries the role {MemberRole}, which belongs to PaxosStore's members: take "
                    + "it out of akka.cluster.roles"
            );
        }

        return () => MemberChoice.InCluster(cluster);
    }

    private static KvReply<T> Reply<T>(KvResult result)
        where T : KvOpResult => new((T)((WriteResult)result).Op, result.Revision, result.Term);

    private static bool MayHelpElsewhere(KvErrorCode code) =>
        code is KvErrorCode.NoLeader or KvErrorCode.Timeout or KvErrorCode.LeaderChanged or KvErrorCode.Stopped;

    private FacadeExecute Request(KvCommand command) =>
        new(0, Options.AsNode ? command with { Caller = Caller.Node } : command);

    private async Task<KvReply<T>> ReadAsync<T>(
        KvOp op,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    )
        where T : KvOpResult
    {
        var reply = await RunAsync(
                new FacadeRead(0, op, consistency) { AsNode = Options.AsNode },
                Options.AttemptTimeout,
                cancellationToken
            )
            .ConfigureAwait(false);
        return Reply<T>(reply.Result);
    }

    /// <param name="request">The request; each attempt sends it under a new id.</param>
    /// <param name="attemptTimeout">
    /// Time after which a repeatable request goes to another member. Null: an attempt with an unknown outcome is the
    /// last.
    /// </param>
    /// <param name="cancellationToken">Gives up waiting.</param>
    private async Task<FacadeResult> RunAsync(
        FacadeRequest request,
        TimeSpan? attemptTimeout,
        CancellationToken cancellationToken
    )
    {
        // Akka.Remote only logs a request that it can't send because of its size, but the caller needs an error.
        if (FacadeCodec.Encode(request).Length > Options.MaxRequestBytes)
        {
            throw new KvException(KvErrorCode.RequestTooLarge);
        }

        var repeatable = attemptTimeout is not null;
        using var place = TakePlace();
        var start = _time.GetTimestamp();
        var failure = new KvException(KvErrorCode.NoLeader);
        while (Options.RequestTimeout - _time.GetElapsedTime(start) is var left && left > TimeSpan.Zero)
        {
            if (_members.Choose() is not { } member)
            {
                await Task.Delay(Pause, _time, cancellationToken).ConfigureAwait(false);
                continue;
            }

            var wait = attemptTimeout is { } attempt && attempt < left ? attempt : left;
            var reply = await Link.AskAsync(member, request, wait, cancellationToken).ConfigureAwait(false);
            if (reply is FacadeResult result)
            {
                return result;
            }

            failure = (reply as FacadeFailure)?.ToException()
                ?? new KvException(KvErrorCode.Timeout, repeatable ? KvOutcome.DidNotHappen : KvOutcome.Unknown);
            if (reply is not null && !MayHelpElsewhere(failure.Code))
            {
                throw failure;
            }

            _members.Suspect(member);
            if (!repeatable && failure.Outcome == KvOutcome.Unknown)
            {
                throw failure;
            }

            if (reply is not null)
            {
                await Task.Delay(Pause, _time, cancellationToken).ConfigureAwait(false);
            }
        }

        throw failure;
    }

    private Place TakePlace()
    {
        if (Interlocked.Increment(ref _pending) <= Options.MaxPendingRequests)
        {
            return new Place(this);
        }

        Interlocked.Decrement(ref _pending);
        throw new KvException(KvErrorCode.Overloaded);
    }

    /// <summary>One of the client's limited places for requests and watches.</summary>
    internal sealed class Place(PaxosStoreClient client) : IDisposable
    {
        private int _given;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _given, 1) == 0)
            {
                Interlocked.Decrement(ref client._pending);
            }
        }
    }
}
