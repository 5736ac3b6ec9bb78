using System.CommandLine;
using System.Net.Security;
using System.Security.Cryptography;
using PaxosStore.Cli.Migration;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Connections;

/// <summary>Creates clients from the connection options, and disposes them when the command ends.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="isSource">Whether the clients are for the source of a migration, whose own options come first.</param>
internal sealed class ClusterAccess(CommandContext context, bool isSource = false) : IDisposable
{
    private const string DefaultEndpoint = "127.0.0.1:2379";

    private readonly List<PaxosStoreClient> _clients = [];
    private PaxosStoreClient? _client;
    private SslClientAuthenticationOptions? _tls;
    private bool _isUserShared;

    /// <summary>Gets the user and the password, or null. <see cref="ReadCredentialsAsync"/> sets them.</summary>
    internal (string Name, string Password)? Credentials { get; private set; }

    internal TimeSpan Timeout =>
        TimeSpan.FromSeconds(context.Get(CommonOptions.Timeout) ?? CommonOptions.DefaultTimeoutSeconds);

    /// <summary>Gets the client for all endpoints.</summary>
    internal PaxosStoreClient Client => _client ??= Create(Endpoints, Timeout, Credentials);

    /// <summary>Whether a member without authentication ignored the user, and no migration source got it.</summary>
    internal bool IsUserIgnored => !_isUserShared && _clients.Exists(client => client.Auth.IsUserIgnored);

    /// <summary>Gets the TLS settings for https endpoints. The files are read once.</summary>
    internal SslClientAuthenticationOptions Tls => _tls ??= ReadTls();

    /// <summary>Whether the command has used TLS with a client certificate; null if it has not used TLS.</summary>
    internal bool? HasCertificate => _tls is null ? null : GetSetting(CommonOptions.Cert) is not null;

    /// <summary>Gets the addresses of the members, in the order to try them.</summary>
    internal IReadOnlyList<Uri> Endpoints =>
        ParseEndpoints(CommonOptions.Endpoints.Name, context.GetSetting(CommonOptions.Endpoints) ?? DefaultEndpoint);

    /// <summary>Names the cluster for a question or an error.</summary>
    internal string Describe() => $"the cluster at {string.Join(',', Endpoints.Select(url => url.Authority))}";

    /// <summary>Parses the addresses in the value of an option or argument.</summary>
    internal IReadOnlyList<Uri> ParseEndpoints(string name, string value)
    {
        var texts = value.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return texts.Length > 0
            ? [.. texts.Select(text => ParseEndpoint(name, text))]
            : throw new UsageException($"{name}: specify at least one address, such as 127.0.0.1:2379");
    }

    /// <summary>Reads the user. A missing password comes from the environment or from a prompt.</summary>
    internal async Task ReadCredentialsAsync()
    {
        if (isSource && context.GetSetting(SourceOptions.User) is null)
        {
            Credentials = context.Cluster.Credentials;
            context.Cluster._isUserShared = true;
            return;
        }

        if (GetSetting(CommonOptions.User)?.Split(':', 2) is not [var name, .. var rest])
        {
            return;
        }

        var password = rest.FirstOrDefault() ?? context.GetVariable("PAXOSCTL_PASSWORD");
        if (password is null && context.GetVariable("PAXOSCTL_PASSWORD_FILE") is { } file)
        {
            // Only the first line counts, as when the same file sets the password on standard input.
            password = TextFile.Read(file).Split('\r', '\n')[0];
        }

        if (password is null && context.Prompts.CanAsk)
        {
            password = await context.Prompts.AskSecretAsync($"Password for {name}:");
        }

        if (name.Length == 0)
        {
            throw new UsageException("--user: missing name; specify NAME or NAME:PASSWORD");
        }

        Credentials = string.IsNullOrEmpty(password)
            ? throw new UsageException("--user: missing password; set PAXOSCTL_PASSWORD, or specify NAME:PASSWORD")
            : (name, password);
    }

    /// <summary>Creates a client for one member.</summary>
    /// <param name="endpoint">The member's client URL.</param>
    /// <param name="timeout">The request timeout; null for that of <c>--timeout</c>.</param>
    internal PaxosStoreClient Connect(Uri endpoint, TimeSpan? timeout = null) =>
        Create([endpoint], timeout ?? Timeout, Credentials);

    internal PaxosStoreClient Connect(IEnumerable<Uri> endpoints) => Create(endpoints, Timeout, Credentials);

    /// <summary>Creates a client for all endpoints, with another user than that of the options.</summary>
    internal PaxosStoreClient ConnectAs((string Name, string Password)? user) => Create(Endpoints, Timeout, user);

    /// <summary>Creates a client that does not sign in, because signing in needs a quorum.</summary>
    internal PaxosStoreClient ConnectAnonymously(IEnumerable<Uri> endpoints) => Create(endpoints, Timeout, null);

    /// <summary>Closes all clients, so that the next ones read the TLS files again.</summary>
    internal void Reset()
    {
        Dispose();
        _clients.Clear();
        _client = null;
        _tls = null;
    }

    public void Dispose() => _clients.ForEach(client => client.Dispose());

    private PaxosStoreClient Create(IEnumerable<Uri> endpoints, TimeSpan timeout, (string Name, string Password)? user)
    {
        lock (_clients)
        {
            var tls = endpoints.Any(url => url.Scheme == Uri.UriSchemeHttps) ? Tls : new();
            var options = new PaxosStoreClientOptions
            {
                Endpoints = [.. endpoints.Select(url => url.AbsoluteUri)],
                User = user?.Name,
                Password = user?.Password,
                RequestTimeout = timeout,
                FailFast = true,
                IsPaxosctl = true,
                ConfigureHandler = handler => handler.SslOptions = tls,
            };
            var client = new PaxosStoreClient(options);
            _clients.Add(client);
            return client;
        }
    }

    private string? GetSetting(Option<string> option) =>
        (isSource ? context.GetSetting(SourceOptions.Of(option)) : null) ?? context.GetSetting(option);

    private Uri ParseEndpoint(string name, string text)
    {
        // As in etcdctl, an address without a scheme means http, unless certificates are given.
        var hasCertificates = (GetSetting(CommonOptions.CaCert) ?? GetSetting(CommonOptions.Cert)) is not null;
        var scheme = hasCertificates ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        var url = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
        return OptionValue.ParseUrl(url.TrimEnd('/'))
            ?? throw new UsageException(
                $"{name}: {OptionValue.QuoteAddress(text)} is invalid; expected addresses such as "
                    + "10.0.0.1:2379,10.0.0.2:2379 or https://10.0.0.1:2379"
            );
    }

    private SslClientAuthenticationOptions ReadTls()
    {
        var files = new PaxosStoreClientOptions
        {
            CaFile = GetSetting(CommonOptions.CaCert),
            CertificateFile = GetSetting(CommonOptions.Cert),
            KeyFile = GetSetting(CommonOptions.Key),
        };
        if (files.CertificateFile is null != files.KeyFile is null)
        {
            throw new UsageException(files.KeyFile is null ? "--cert requires --key" : "--key requires --cert");
        }

        try
        {
            return files.CreateSslOptions();
        }
        catch (UnauthorizedAccessException e)
        {
            throw new CtlException(
                $"{e.Message.TrimEnd('.')}: run the command as root, or specify your own --cert and --key"
            );
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new CtlException($"can't use --cacert, --cert and --key: {e.Message}");
        }
    }
}
