using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>
/// Subscribes the sender to changes, replacing its earlier subscription to the same range. The sender gets
/// <see cref="Subscribed"/>, then one <see cref="Changed"/> at a time. The subscription ends when the sender stops or
/// unsubscribes, or with <see cref="RequestFailed"/>.
/// </summary>
/// <param name="Range">The keys.</param>
/// <param name="FromRevision">The first revision to report; 0 for the changes from now on.</param>
public sealed record Subscribe(KeyRange Range, long FromRevision = 0) : StoreMessage;

/// <summary>Confirms a subscription. The actor that sends this message stops when the subscription ends.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Revision">The subscription reports the changes after this revision.</param>
public sealed record Subscribed(KeyRange Range, long Revision) : StoreMessage;

/// <summary>A key has changed. Reply with <see cref="Ack"/> to get the next change.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Entry">The new entry. After a delete it has only the key and the revision of the delete.</param>
public sealed record Changed(WatchEventKind Kind, Entry Entry) : StoreMessage;

/// <summary>The reply to <see cref="Changed"/>.</summary>
public sealed record Ack : StoreMessage;

/// <summary>Ends the sender's subscription. A change that is already on its way can still arrive.</summary>
/// <param name="Range">The range given to <see cref="Subscribe"/>.</param>
public sealed record Unsubscribe(KeyRange Range) : StoreMessage;
