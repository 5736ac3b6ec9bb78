using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api;

/// <summary>Adds TLS to a Kestrel port, for HTTP or any other protocol.</summary>
public abstract class ClientTls
{
    // The time for the peer's first record, and again for the rest. It can be long, because a stalled handshake
    // loses its place sooner if others wait.
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(30);

    // Key in a connection's items that marks a completed handshake.
    private static readonly object HandshakeDone = new();

    // Key in a connection's items for the object to dispose at its end.
    private static readonly object Registration = new();

    /// <summary>The server's current certificate.</summary>
    protected abstract X509Certificate2 Certificate { get; }

    /// <summary>Whether a client's certificate names its user, beyond admitting its connection.</summary>
    protected abstract bool SignsInByCertificate { get; }

    /// <summary>Returns when the certificate and the trusted CA expire, or nothing if no port uses TLS.</summary>
    public abstract IEnumerable<CertificateExpiry> DescribeCertificates();

    /// <summary>Returns which files are in use, or null if no port uses TLS.</summary>
    public abstract TlsStatus? GetStatus();

    /// <summary>
    /// Adds TLS to <paramref name="port"/>. Middleware added after it reads and writes cleartext. ALPN offers clients
    /// the port's <see cref="ListenOptions.Protocols"/>; set them to <see cref="HttpProtocols.None"/> first for a
    /// protocol other than HTTP.
    /// </summary>
    public void Use(ListenOptions port)
    {
        ArgumentNullException.ThrowIfNull(port);
        port.Use(next =>
            connection =>
                connection.Features.Get<ConnectionAccount>() is { } account
                    ? AdmitAsync(next, connection, account)
                    : GuardHandshakeAsync(next, connection)
        );
        port.UseHttps(https =>
        {
            https.HandshakeTimeout = HandshakeTimeout;

            // Kestrel requires a selector, but OnAuthenticate replaces it with the full chain. A handshake callback is
            // not an option: .NET skips it if the first bytes are not a ClientHello, and Kestrel then logs the missing
            // certificate as a server error.
            https.ServerCertificateSelector = (_, _) => Certificate;
            https.OnAuthenticate = (connection, tls) =>
            {
                tls.ServerCertificateSelectionCallback = null;
                connection.Features.Set(port.ApplicationServices.GetService<SignInMonitor>());
                ConfigureHandshake(connection, tls);
            };
        });
        port.Use(next =>
            connection =>
            {
                connection.Items[HandshakeDone] = true;
                if (SignsInByCertificate)
                {
                    connection.Features.Set(new CertificateSignIn());
                }

                connection.Features.Get<HandshakeTransport>()?.End();
                var protocol = connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol
                    ?? default;
                var isHttp2 = protocol.Span.SequenceEqual(SslApplicationProtocol.Http2.Protocol.Span);
                if (isHttp2 && connection.Features.Get<ConnectionAccount>()?.ChargeHttp2() == false)
                {
                    return Task.CompletedTask;
                }

                var callers = port.ApplicationServices.GetService<CallerCertificates>();
                var serve = isHttp2 ? paced => StreamPacer.ServeAsync(paced, next) : next;
                return callers is null ? serve(connection) : callers.ServeAsync(connection, serve);
            }
        );
    }

    /// <summary>Disposes <paramref name="registration"/> when the connection has ended.</summary>
    protected static void DisposeWith(ConnectionContext connection, IDisposable registration)
    {
        ArgumentNullException.ThrowIfNull(connection);
        connection.Items[Registration] = registration;
    }

    /// <summary>Reports a client that the handshake refuses.</summary>
    /// <param name="connection">The client's connection.</param>
    /// <param name="reason">The reason in words, without any text that the client has sent.</param>
    protected static void RecordRefusal(ConnectionContext connection, string reason)
    {
        ArgumentNullException.ThrowIfNull(connection);
        var address = connection.Features.Get<ConnectionAccount>()?.RemoteAddress ?? "";
        connection.Features.Get<SignInMonitor>()?.RecordFailure(user: "", address, SignInFailure.Certificate, reason);
    }

    /// <summary>Configures one handshake: the certificate, the TLS versions, and which clients are accepted.</summary>
    protected abstract void ConfigureHandshake(ConnectionContext connection, SslServerAuthenticationOptions tls);

    /// <summary>Reports a ClientHello that could not be parsed.</summary>
    protected abstract void OnMalformedClientHello(EndPoint? from, Exception reason);

    /// <summary>Serves a connection once its handshake has a place. The handshake's timeout begins only then.</summary>
    private async Task AdmitAsync(ConnectionDelegate next, ConnectionContext connection, ConnectionAccount account)
    {
        var transport = connection.Transport;
        var handshake = new HandshakeTransport(transport, account);
        connection.Features.Set(handshake);
        connection.Transport = handshake;
        try
        {
            if (await handshake.BeginAsync(HandshakeTimeout, connection.ConnectionClosed))
            {
                await GuardHandshakeAsync(next, connection);
            }
        }
        finally
        {
            handshake.End();
            connection.Transport = transport;
        }
    }

    /// <summary>
    /// Catches the exceptions that .NET throws for some malformed ClientHello messages (dotnet/runtime#126352,
    /// #130756), so that Kestrel does not log them as server errors. The connection is still closed.
    /// </summary>
    private async Task GuardHandshakeAsync(ConnectionDelegate next, ConnectionContext connection)
    {
        try
        {
            await next(connection);
        }
        catch (Exception e)
            when (e is ArgumentOutOfRangeException or IndexOutOfRangeException
                && !connection.Items.ContainsKey(HandshakeDone)
            )
        {
            OnMalformedClientHello(connection.RemoteEndPoint, e);
        }
        finally
        {
            connection.Items.TryGetValue(Registration, out var registration);
            (registration as IDisposable)?.Dispose();
        }
    }
}
