namespace PaxosStore.Cli.Setup.Tls;

/// <summary>The phases of a rotation. Each begins only when all members have completed the one before.</summary>
internal enum RotationPhase
{
    /// <summary>There is no rotation.</summary>
    None,

    /// <summary>Both CAs are trusted.</summary>
    TrustBoth,

    /// <summary>Users have certificates of the new CA.</summary>
    Users,

    /// <summary>Members have certificates of the new CA.</summary>
    Members,

    /// <summary>Only the new CA is trusted.</summary>
    TrustNew,
}

/// <summary>
/// The state of a CA's replacement, in the subdirectory <c>rotation</c>. It needs no key of the old CA. Every change
/// can be repeated after an interruption.
/// </summary>
internal readonly struct CaRotation(PemDirectory files)
{
    private const string PhaseFile = "phase";
    private const string OldAuthority = "old.crt";

    private readonly PemDirectory _next = new(files.PathOf("rotation"));

    /// <exception cref="CtlException">The file is damaged.</exception>
    internal RotationPhase Phase
    {
        get
        {
            var text = _next.Has(PhaseFile) ? _next.Read(PhaseFile) : $"{RotationPhase.None}";
            return Enum.TryParse<RotationPhase>(text, out var phase) && Enum.IsDefined(phase)
                ? phase
                : throw new CtlException($"{_next.PathOf(PhaseFile)} is damaged: restore it from a copy");
        }
    }

    internal List<string> OldSubjects => _next.ReadAll(OldAuthority).ConvertAll(ca => ca.Subject);

    internal List<string> OldNames => _next.ReadAll(OldAuthority).ConvertAll(ca => ca.Name);

    internal string NewSubject => _next.ReadAll(PemDirectory.Authorities)[0].Subject;

    /// <summary>Returns whether a member's port has the files of a later phase.</summary>
    internal bool IsBehind(TlsStatus port) =>
        Phase switch
        {
            RotationPhase.TrustBoth or RotationPhase.Users when port.Issuer == NewSubject => true,
            RotationPhase.Members => port.Issuer == NewSubject && !OldNames.Exists(port.Authorities.Contains),
            _ => false,
        };

    /// <summary>Opens the CA that all who check the holder's certificate trust.</summary>
    internal Signer OpenSigner(bool isMember) =>
        new(Phase >= (isMember ? RotationPhase.Members : RotationPhase.Users) ? _next : files);

    /// <summary>Opens the CA with a subject.</summary>
    /// <exception cref="CtlException">The directory has no key of that CA.</exception>
    internal Signer OpenSigner(string subject)
    {
        var directory = Phase != RotationPhase.None && subject == NewSubject ? _next : files;
        return directory.ReadAll(PemDirectory.Authorities) is [var first, ..] && first.Subject == subject
            ? new Signer(directory)
            : throw new CtlException($"{files.Path} has no key of the CA '{subject}', so only its owner can revoke");
    }

    /// <summary>Begins the next phase. The first creates the new CA.</summary>
    internal void Advance()
    {
        if (Phase == RotationPhase.None)
        {
            // Record the CAs that this rotation retires: the current one, which is first in the file, and any other
            // that paxosctl has created. Such a CA remains if the directory was lost during an earlier rotation, and
            // would otherwise be trusted forever. A CA that the operator has added by hand stays trusted.
            var old = files
                .ReadAll(PemDirectory.Authorities)
                .Where(
                    (ca, i) =>
                        i == 0 || ca.Subject.StartsWith($"CN={TlsStatus.OwnAuthorityPrefix}", StringComparison.Ordinal)
                );
            _next.WritePublic(OldAuthority, string.Join('\n', old.Select(ca => ca.Pem)));
            Signer.Create(_next);
        }

        _next.WritePrivate(PhaseFile, $"{Phase + 1}\n");
    }

    /// <summary>Adds the new CA to the files of trusted CAs. In the last phase it takes the old one's place.</summary>
    internal void WriteTrust()
    {
        var (old, next) = (OldSubjects, _next.ReadAll(PemDirectory.Authorities)[0]);
        var isLast = Phase == RotationPhase.TrustNew;
        foreach (var file in ((string[])[PemDirectory.Authorities, EtcdSite.Authorities]).Where(files.Has))
        {
            var others = files.ReadAll(file).Where(ca => ca.Subject != next.Subject);
            var trusted = isLast ? others.Where(ca => !old.Contains(ca.Subject)).Prepend(next) : others.Append(next);
            files.WritePublic(file, string.Join('\n', trusted.Select(ca => ca.Pem)));
        }

        if (isLast)
        {
            files.WritePrivate(PemDirectory.AuthorityKey, _next.Read(PemDirectory.AuthorityKey));
        }
    }

    /// <summary>Ends the rotation.</summary>
    internal void Finish()
    {
        File.Delete(_next.PathOf(PhaseFile));
        Directory.Delete(_next.Path, recursive: true);
    }
}
