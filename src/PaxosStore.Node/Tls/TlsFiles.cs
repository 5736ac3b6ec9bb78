using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Node.Tls;

/// <summary>
/// Loads the TLS files of the client ports or the peer port, and reloads them during a handshake if they have changed.
/// If the new content is invalid, the last valid content remains in use.
/// </summary>
public sealed class TlsFiles
{
    private static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(1);
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new();
    private TlsMaterial _current;
    private byte[] _digest;
    private string? _lastError;
    private long _checkedAt;

    private TlsFiles(TlsSettings settings, ILogger log, TimeProvider time)
    {
        Settings = settings;
        _log = log;
        _time = time;
        var contents = TlsContents.Read(settings);
        _digest = contents.Digest();
        _current = TlsMaterial.Parse(settings, contents);
        _checkedAt = time.GetTimestamp();
        WarnOfValidity(_current);
    }

    /// <summary>The operator's settings.</summary>
    public TlsSettings Settings { get; }

    /// <summary>Gets the current certificates. Checks for changed files at most once per second.</summary>
    public TlsMaterial Current
    {
        get
        {
            if (_time.GetElapsedTime(Volatile.Read(ref _checkedAt)) >= ReloadInterval && _gate.TryEnter())
            {
                try
                {
                    Reload();
                }
                finally
                {
                    _gate.Exit();
                }
            }

            return Volatile.Read(ref _current);
        }
    }

    /// <summary>Reads the files.</summary>
    /// <exception cref="MemberStartupException">A file is missing or invalid.</exception>
    public static TlsFiles Open(TlsSettings settings, ILogger log, TimeProvider time)
    {
        ArgumentNullException.ThrowIfNull(settings);
        ArgumentNullException.ThrowIfNull(time);
        return new TlsFiles(settings, log, time);
    }

    /// <summary>Returns when the certificate and the trusted CA that are in use expire.</summary>
    public CertificateExpiry[] Describe(CertificateKind ofPort, CertificateKind ofAuthority)
    {
        var material = Current;
        CertificateExpiry own = new(ofPort, material.Expiry);
        return Settings.IsMutual && material.AuthorityExpiry is { } expiry ? [own, new(ofAuthority, expiry)] : [own];
    }

    private void Reload()
    {
        try
        {
            var contents = TlsContents.Read(Settings);
            var digest = contents.Digest();
            if (!digest.AsSpan().SequenceEqual(_digest))
            {
                // Remember unusable content too, so that the log reports it once and not at every handshake.
                _digest = digest;
                var fresh = TlsMaterial.Parse(Settings, contents);
                Volatile.Write(ref _current, fresh);
                _log.TlsReplaced(
                    Settings.CertFile,
                    fresh.Certificate.Subject,
                    fresh.Certificate.NotAfter.ToUniversalTime()
                );
                WarnOfValidity(fresh);
            }
        }
        catch (MemberStartupException e)
        {
            // A missing file has no content to compare, so compare the message.
            if (_lastError != e.Message)
            {
                _log.TlsReloadFailed(e.Message);
            }

            _lastError = e.Message;
        }

        Volatile.Write(ref _checkedAt, _time.GetTimestamp());
    }

    private void WarnOfValidity(TlsMaterial material)
    {
        _lastError = null;
        var now = _time.GetUtcNow();
        var from = material.Certificate.NotBefore.ToUniversalTime();
        var until = material.Certificate.NotAfter.ToUniversalTime();
        if (now < from || now > until)
        {
            _log.CertificateNotValidNow(Settings.CertFile, from, until);
        }
    }
}

/// <summary>The content of the files.</summary>
internal sealed record TlsContents(byte[] Certificate, byte[] Key, byte[] Authorities, byte[] Revoked)
{
    /// <exception cref="MemberStartupException">A file can't be read.</exception>
    public static TlsContents Read(TlsSettings settings) =>
        new(
            Read(settings, "cert-file", settings.CertFile),
            Read(settings, "key-file", settings.KeyFile),
            Read(settings, "trusted-ca-file", settings.TrustedCaFile),
            Read(settings, "crl-file", settings.CrlFile)
        );

    public byte[] Digest()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var part in (byte[][])[Certificate, Key, Authorities, Revoked])
        {
            hash.AppendData(BitConverter.GetBytes(part.Length));
            hash.AppendData(part);
        }

        return hash.GetHashAndReset();
    }

    private static byte[] Read(TlsSettings settings, string name, string path)
    {
        if (path.Length == 0)
        {
            return [];
        }

        try
        {
            return File.ReadAllBytes(path);
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or ArgumentException or NotSupportedException)
        {
            throw new MemberStartupException(
                $"{settings.Flag(name)}: can't read {path} ({e.Message}): check that the file exists and is readable"
            );
        }
    }
}
