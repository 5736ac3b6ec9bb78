using System.Globalization;
using System.Net;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Judges each setting of Consul's files by its effect on this host: the agent honours it, or it changes nothing that a
/// client gets, or it stops the start. Consul refuses a setting that it does not know, so one that this table lacks
/// comes from a newer version, and may restrict access.
/// </summary>
internal static class ConsulSettingTable
{
    private const long DefaultMaxRequestBytes = 512 * 1024;

    // AgentSettings reads these at the start. In both lists, a name covers the settings inside it.
    private static readonly HashSet<string> Honoured =
    [
        .. """
            node_name advertise_addr bind_addr datacenter client_addr addresses.http addresses.dns ports.http ports.dns

            acl.enabled acl.default_policy acl.tokens.agent acl.tokens.default acl.tokens.dns
            acl.tokens.config_file_service_registration acl_agent_token acl_datacenter acl_default_policy acl_token

            domain alt_domain recursors dns_config.enable_truncate dns_config.node_ttl dns_config.only_passing
            dns_config.service_ttl

            tls_cipher_suites tls.defaults.tls_cipher_suites tls.internal_rpc.tls_cipher_suites
            tls_min_version tls.defaults.tls_min_version tls.internal_rpc.tls_min_version
            """.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries),
    ];

    // The settings of the HTTPS port, such as verify_incoming, are here because ports.https itself is refused.
    private static readonly HashSet<string> Harmless =
    [
        .. """
            acl.disabled_ttl acl.enable_token_persistence acl.enable_token_replication acl.msp_disable_bootstrap
            acl.policy_ttl acl.role_ttl acl.token_ttl acl.tokens acl_agent_master_token acl_master_token
            acl_replication_token acl_ttl acl_enforce_version_8 enable_acl_replication

            addresses.grpc addresses.grpc_tls addresses.https ports unix_sockets advertise_addr_ipv4 advertise_addr_ipv6
            advertise_addr_wan advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 translate_wan_addrs

            auto_config auto_encrypt ca_file ca_path cert_file key_file server_name tls_prefer_server_cipher_suites
            verify_incoming verify_incoming_https verify_incoming_rpc tls.grpc tls.https
            tls.defaults.ca_file tls.defaults.ca_path tls.defaults.cert_file tls.defaults.key_file
            tls.defaults.verify_incoming tls.internal_rpc.verify_incoming
            tls.internal_rpc.ca_file tls.internal_rpc.ca_path tls.internal_rpc.cert_file tls.internal_rpc.key_file

            advertise_reconnect_timeout disable_coordinates disable_keyring_file encrypt encrypt_verify_incoming
            encrypt_verify_outgoing gossip_lan gossip_wan leave_on_terminate protocol reconnect_timeout
            reconnect_timeout_wan rejoin_after_leave retry_interval retry_interval_wan retry_join retry_join_wan
            retry_max retry_max_wan segment segments serf_lan serf_lan_allowed_cidrs serf_wan serf_wan_allowed_cidrs
            skip_leave_on_interrupt start_join start_join_wan

            autopilot bootstrap bootstrap_expect config_entries connect default_intention_policy
            enable_central_service_config enable_xds_load_balancing non_voting_server peering performance
            primary_datacenter primary_gateways primary_gateways_interval raft_boltdb raft_logstore
            raft_prevote_disabled raft_protocol raft_snapshot_interval raft_snapshot_threshold raft_trailing_logs
            read_replica rpc server server_rejoin_age_max session_ttl_min xds

            dns_config.allow_stale dns_config.cache_max_age dns_config.disable_compression
            dns_config.enable_additional_node_meta_txt dns_config.max_stale dns_config.recursor_strategy
            dns_config.recursor_timeout dns_config.soa dns_config.use_cache

            cache default_query_time disable_http_unprintable_char_filter disable_kv_key_validation discovery_max_stale
            http_config.idle_timeout http_config.max_header_bytes http_config.read_header_timeout
            http_config.read_timeout http_config.use_cache http_config.write_timeout
            limits max_query_time use_streaming_backend

            check_output_max_size check_update_interval disable_remote_exec enable_local_script_checks
            enable_script_checks

            auto_reload_config cloud data_dir disable_anonymous_signature disable_host_node_id disable_update_check
            enable_debug enable_syslog experiments license_path locality log_file log_json log_level log_rotate_bytes
            log_rotate_duration log_rotate_max_files node_id pid_file reporting snapshot_agent syslog_facility
            telemetry ui ui_config ui_content_path ui_dir
            """.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries),
    ];

    // The names inside these are the user's own, or describe one item.
    private static readonly string[] Wholes = ["watches", "http_config.response_headers", "dns_config.service_ttl"];

    internal static bool IsHonoured(string name) => Covers(Honoured, name);

    /// <summary>Returns whether a set has a setting, or a block around it.</summary>
    internal static bool Covers(IReadOnlyCollection<string> names, string name) =>
        names.Contains(name) || (name.LastIndexOf('.') is > 0 and var dot && Covers(names, name[..dot]));

    /// <summary>Returns the name under which a message shows a setting.</summary>
    internal static string Show(string name) => Array.Find(Wholes, whole => Covers([whole], name)) ?? name;

    /// <summary>Returns why the agent can't honour a setting, or null if it does or the setting is harmless.</summary>
    /// <param name="name">The path of the setting, in lower case and with dots.</param>
    /// <param name="files">All settings, because the effect of one depends on the others.</param>
    /// <param name="agent">The agent's options.</param>
    internal static string? FindObjection(string name, AgentSettings files, AgentOptions agent)
    {
        var value = files.Get(name);
        return Show(name) switch
        {
            _ when value.Length == 0 => null,
            "http_config.block_endpoints" => "the agent blocks no endpoint; ACLs can deny access",
            "http_config.allow_write_http_from" => "the agent takes writes from all its clients; ACLs can deny them",
            "http_config.response_headers" => "the agent adds no headers; a proxy in front of it can",
            "ports.http" => If(!IsAbove(value, 0), "the agent always serves HTTP"),
            "ports.https" => If(IsAbove(value, 0), "the agent serves no HTTPS; its clients can use HTTP or a member"),
            "client_addr" => FindMemberAtPort(agent),
            "addresses.http" => FindOtherAddress(value, agent.HttpEndPoints) ?? FindMemberAtPort(agent),
            "addresses.dns" => FindOtherAddress(value, agent.DnsEndPoints),
            "verify_outgoing"
            or "verify_server_hostname"
            or "tls.defaults.verify_outgoing"
            or "tls.defaults.verify_server_hostname"
            or "tls.internal_rpc.verify_outgoing"
            or "tls.internal_rpc.verify_server_hostname"
            or "auto_encrypt.tls"
            or "auto_config.enabled" => If(
                agent.Servers.Any(server => server.Scheme != Uri.UriSchemeHttps),
                "it requires TLS to the servers; give --servers https URLs"
            ),
            "enable_agent_tls_for_checks" => "checks show no certificate, and trust the system's CAs; a script check "
                + "can use others",
            "acl.down_policy" or "acl_down_policy" => If(
                files.HasAcls && value == "deny",
                "during an outage, the agent keeps the last known rights of a token"
            ),
            "acl.enable_key_list_policy" or "acl_enable_key_list_policy" => If(
                files.HasAcls,
                "whoever may read keys may list them"
            ),
            "dns_config.service_ttl" => If(
                GoSyntax.ParseDuration(value) != (files.FindDuration("dns_config.service_ttl.*") ?? TimeSpan.Zero),
                "all services have the TTL of \"*\""
            ),
            "dns_config.a_record_limit" => If(IsAbove(value, 0), "an answer has as many addresses as fit"),
            "dns_config.udp_answer_limit" => If(value != "3", "an answer without EDNS has up to three records"),
            "limits.kv_max_value_size" or "limits.txn_max_req_len" => If(
                IsAbove(value, DefaultMaxRequestBytes),
                "the members' --max-request-bytes limits a request; set it first"
            ),
            "watches" => "the agent runs no watches; run each as a service, with 'consul watch'",
            "discard_check_output" => "the agent writes the output of its checks to the catalog",
            "partition" => If(value != "default", "the members have no partitions"),
            "audit.enabled" => "the agent has no audit log; the members have --audit-log",
            _ when Covers(["audit"], name) || IsHonoured(name) || Covers(Harmless, name) => null,
            _ => "the agent does not know it, so it may restrict access",
        };
    }

    private static string? If(bool objects, string reason) => objects ? reason : null;

    private static bool IsAbove(string value, long limit) =>
        double.TryParse(value, CultureInfo.InvariantCulture, out var number) && number > limit;

    /// <summary>The files of a former Consul server claim the port that the member on its host has now.</summary>
    private static string? FindMemberAtPort(AgentOptions agent) =>
        If(
            agent.HttpEndPoints.Any(own =>
                (IsWildcard(own.Address) || own.Address.Equals(agent.Address))
                && agent.Servers.Any(url => url.Port == own.Port && url.DnsSafeHost == $"{agent.Address}")
            ),
            "a member has that port on this host; give the agent --client 127.0.0.1"
        );

    private static bool IsWildcard(IPAddress address) => AgentSettings.IsWildcard($"{address}");

    /// <summary>
    /// As in Consul, --client does not widen these addresses. The programs of a host reach each of its addresses, so
    /// loopback admits nobody else. Only the user knows what a template stands for.
    /// </summary>
    private static string? FindOtherAddress(string addresses, IReadOnlyList<IPEndPoint> ours)
    {
        var theirs = AgentSettings.Split(addresses);
        if (ours.Count > 0 && theirs.Any(AgentSettings.IsSocket))
        {
            return "the agent listens on no Unix socket, and every user of the host reaches its port";
        }

        var listed = theirs.Select(OptionValue.ParseAddress).ToList();
        var isCovered =
            listed.Exists(address => address is null || IsWildcard(address))
            || ours.All(own => IPAddress.IsLoopback(own.Address) || listed.Contains(own.Address));
        return If(!isCovered, "--client names an address that it does not list");
    }
}
