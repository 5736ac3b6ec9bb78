using Akka.Configuration;
using Akka.Configuration.Hocon;

namespace PaxosStore.Node.Hosting;

/// <summary>
/// Refuses the settings of Akka with which a member can't work. Akka would accept most of them, and the member would
/// then wait for its peers forever, or run without the encryption that its operator has configured.
/// </summary>
internal static class AkkaOverrides
{
    private const string OwnTransport =
        "members use a transport of their own, in which heartbeats overtake data. Set its address with the member's "
        + "peer URLs, and its TLS with the option peer-cert-file";

    private const string OwnFormat = "members read only their own format of messages";

    // The member's own value is the only one that works.
    private static readonly (string Key, string Reason)[] Fixed =
    [
        ("akka.actor.serializers.paxosstore", OwnFormat),
        ("akka.remote.enabled-transports", OwnTransport),
        ("akka.remote.peers.transport-class", OwnTransport),
        ("akka.remote.peers.applied-adapters", "large messages go directly to the connection, past any adapter"),
        ("akka.remote.peers.hostname", "the peer URL on which the member listens sets it"),
        ("akka.remote.peers.port", "the peer URL on which the member listens sets it"),
        ("akka.remote.peers.public-hostname", "peers reach a member only at its advertised peer URL"),
        ("akka.remote.peers.public-port", "peers reach a member only at its advertised peer URL"),
        ("akka.persistence.journal.plugin", "a start reads only the journal that storage-connection chooses"),
    ];

    private static readonly (string Key, string Reason)[] MustBeOff =
    [
        ("akka.remote.use-passive-connections", "two members that connect at the same time could lose their link"),
        ("akka.actor.serialize-creators", "a member's actors are created from objects that stay in the process"),
    ];

    private static readonly string[] RemoteProvider = ["remote", "Akka.Remote.RemoteActorRefProvider,Akka.Remote"];

    private static readonly string[] Journals = ["akka.persistence.journal.files", "akka.persistence.journal.sql"];

    private static readonly string[] OtherTransports = ["dot-netty", "helios", "artery", "classic", "netty"];

    private static readonly string[] Durations =
    [
        "akka.remote.startup-timeout",
        "akka.remote.handshake-timeout",
        "akka.remote.backoff-interval",
        "akka.remote.transport-failure-detector.heartbeat-interval",
        "akka.remote.transport-failure-detector.acceptable-heartbeat-pause",
    ];

    /// <summary>Checks the user's settings against the member's own.</summary>
    /// <exception cref="MemberStartupException">A setting can't work. The message gives the reason.</exception>
    public static void Check(Config user, Config own)
    {
        const string Provider = "akka.actor.provider";
        RefuseIf(
            user.HasPath(Provider) && !RemoteProvider.Contains(Read(user.GetValue(Provider))?.Replace(" ", "")),
            Provider,
            "members need Akka.Remote, and form no Akka cluster: their quorums come from the log"
        );

        foreach (var key in Journals.Select(journal => $"{journal}.class"))
        {
            RefuseIf(
                user.HasPath(key)
                    && Read(user.GetValue(key))?.StartsWith("PaxosStore.", StringComparison.Ordinal) != true,
                key,
                "only the member's own journals make a vote durable before it leaves"
            );
        }

        foreach (var (key, reason) in Fixed)
        {
            RefuseIf(user.HasPath(key) && Read(user.GetValue(key)) != Read(own.GetValue(key)), key, reason);
        }

        foreach (var (key, reason) in MustBeOff)
        {
            RefuseIf(user.HasPath(key) && Read(user.GetValue(key)) is not ("off" or "false" or "no"), key, reason);
        }

        foreach (var key in OtherTransports.Select(name => $"akka.remote.{name}"))
        {
            RefuseIf(user.HasPath(key), key, OwnTransport);
        }

        foreach (var (name, _) in GetEntries(user, "akka.remote.peers"))
        {
            RefuseIf(!own.HasPath($"akka.remote.peers.\"{name}\""), $"akka.remote.peers.{name}", OwnTransport);
        }

        foreach (var key in Durations)
        {
            RefuseIf(user.HasPath(key) && !IsPositiveDuration(user, key), key, "it must be a duration above zero");
        }

        CheckBindings(user);
        CheckDeployments(user);
    }

    private static void CheckBindings(Config user)
    {
        const string Bindings = "akka.actor.serialization-bindings";
        foreach (var (type, serializer) in GetEntries(user, Bindings))
        {
            var isOurs = type.StartsWith("PaxosStore.Node.", StringComparison.Ordinal);
            RefuseIf(isOurs && Read(serializer) != "paxosstore", $"{Bindings}.\"{type}\"", OwnFormat);
        }
    }

    private static void CheckDeployments(Config user)
    {
        const string Deployments = "akka.actor.deployment";
        foreach (var (path, deployment) in GetEntries(user, Deployments))
        {
            var isOurs = path == "default" || path.Split('/') is ["", AkkaNames.RootActor or "*" or "**", ..];
            if (!isOurs || !deployment.IsObject())
            {
                continue;
            }

            var config = deployment.ToConfig();
            RefuseIf(
                config.GetString("remote", "") != "" || config.GetString("router", "from-code") != "from-code",
                $"{Deployments}.\"{path}\"",
                "each role is one actor in the member's own process, so it can't be remote or a router"
            );
        }
    }

    private static Dictionary<string, HoconValue> GetEntries(Config config, string section) =>
        config.HasPath(section) && config.GetValue(section).IsObject()
            ? config.GetValue(section).GetObject().Items
            : [];

    private static string? Read(HoconValue value) =>
        value.IsString() ? value.GetString()
        : value.IsObject() ? value.ToString()
        : string.Join(',', value.GetStringList());

    private static bool IsPositiveDuration(Config config, string key)
    {
        try
        {
            return config.GetTimeSpan(key, allowInfinite: false) > TimeSpan.Zero;
        }
        catch (Exception e) when (e is FormatException or ArgumentException or OverflowException)
        {
            return false;
        }
    }

    private static void RefuseIf(bool isRefused, string key, string reason)
    {
        if (isRefused)
        {
            throw new MemberStartupException($"{key} can't work: {reason}. Remove it from the configuration");
        }
    }
}
