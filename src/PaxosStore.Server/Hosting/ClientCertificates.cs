using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using PaxosStore.Api;
using PaxosStore.Diagnostics;
using PaxosStore.Node;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Platform.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>Provides TLS for the client ports. Each handshake uses the latest certificate files.</summary>
/// <remarks>
/// <c>PaxosStore.Embedded</c> compiles this file too, because only the two hosts know both the member and its APIs.
/// </remarks>
internal sealed partial class ClientCertificates(
    ClientTlsOptions options,
    MemberSettings member,
    IReadOnlyList<Uri> urls,
    ILogger logger,
    TimeProvider time
) : ClientTls, IDisposable
{
    private readonly LogThrottle _logThrottle = new(time);
    private TlsFiles? _files;
    private CipherSuitesPolicy? _suites;

    /// <inheritdoc/>
    protected override X509Certificate2 Certificate => _files!.Current.Context.TargetCertificate;

    /// <inheritdoc/>
    protected override bool SignsInByCertificate => options.Settings.ClientCertAuth;

    /// <summary>Loads the certificate files if any client URL uses TLS.</summary>
    /// <exception cref="MemberStartupException">A file is missing or invalid.</exception>
    internal void Open()
    {
        if (urls.Count == 0)
        {
            return;
        }

        var settings = options.Settings;
        if (settings.IsSelfSigned)
        {
            var hosts = urls.Concat(member.AdvertiseClientUrls)
                .Where(url => url.Host.Length > 0)
                .Where(url => !OptionValue.IsWildcard(url))
                .Select(url => url.DnsSafeHost);
            settings = SelfSigned.Provide(
                settings,
                Path.Combine(member.DataDirectory, "fixtures", "client"),
                hosts.Append("localhost"),
                time
            );
        }

        _files = TlsFiles.Open(settings, logger, time);
        _suites = options.Settings.CreateCipherPolicy();
    }

    /// <inheritdoc/>
    public override IEnumerable<CertificateExpiry> DescribeCertificates() =>
        _files?.Describe(CertificateKind.ClientPort, CertificateKind.ClientCa) ?? [];

    /// <inheritdoc/>
    public override TlsStatus? GetStatus() => _files?.GetStatus();

    /// <inheritdoc/>
    public void Dispose() => _files?.Dispose();

    /// <inheritdoc/>
    protected override void ConfigureHandshake(ConnectionContext connection, SslServerAuthenticationOptions tls)
    {
        var material = _files!.Current;
        tls.ServerCertificateContext = material.Context;
        tls.EnabledSslProtocols = options.Protocols;
        tls.CipherSuitesPolicy = _suites;
        tls.AllowRenegotiation = false;
        if (!_files.Settings.IsMutual)
        {
            return;
        }

        tls.ClientCertificateRequired = true;
        tls.AllowTlsResume = material.AllowsResumption;
        tls.CertificateChainPolicy = CertificateCheck.CreatePolicy(material, null, CertificateUse.Client);
        tls.RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            if (certificate is X509Certificate2 presented && chain is not null)
            {
                return Accepts(connection, presented, Verify(material, presented, chain, errors));
            }

            RecordRefusal(connection, "it sends no certificate");
            return false;
        };
    }

    /// <summary>Logs a rate-limited warning.</summary>
    protected override void OnMalformedClientHello(EndPoint? from, Exception reason)
    {
        if (_logThrottle.ShouldLog(reason.GetType().Name))
        {
            LogMalformedClientHello(logger, from, reason.Message);
        }
    }

    /// <summary>
    /// Judges the chain that the runtime has built, because that costs more than the rest of the handshake. Only files
    /// that have changed during the handshake need a new chain.
    /// </summary>
    private (AcceptedChain? Chain, string? Refusal) Verify(
        TlsMaterial material,
        X509Certificate2 presented,
        X509Chain chain,
        SslPolicyErrors errors
    )
    {
        var settings = _files!.Settings;
        var current = _files.Current;
        return ReferenceEquals(current, material)
            ? CertificateCheck.Judge(
                settings,
                material,
                presented,
                chain,
                isValid: errors == SslPolicyErrors.None,
                CertificateUse.Client
            )
            : CertificateCheck.Verify(
                settings,
                current,
                presented,
                chain.ChainPolicy.ExtraStore,
                CertificateUse.Client
            );
    }

    private bool Accepts(ConnectionContext connection, X509Certificate2 presented, (AcceptedChain?, string?) verdict)
    {
        var (accepted, reason) = verdict;
        if (accepted is not null)
        {
            DisposeWith(connection, _files!.Watch(accepted, connection.Abort));
            return true;
        }

        RecordRefusal(connection, "its certificate is refused");
        if (_logThrottle.ShouldLog($"{presented.Subject} {reason}"))
        {
            LogClientRefused(logger, presented.Subject, reason!);
        }

        return false;
    }

    [LoggerMessage(12, LogLevel.Warning, "client refused subject={Subject}: {Reason}", EventName = "ClientRefused")]
    private static partial void LogClientRefused(ILogger logger, string subject, string reason);

    [LoggerMessage(
        13,
        LogLevel.Warning,
        "a TLS handshake on a client port failed from={From}: the ClientHello is malformed ({Reason})",
        EventName = "MalformedClientHello"
    )]
    private static partial void LogMalformedClientHello(ILogger logger, EndPoint? from, string reason);
}
