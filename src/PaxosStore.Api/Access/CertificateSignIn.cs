namespace PaxosStore.Api;

/// <summary>
/// Marks a connection whose client certificate names its user, as <c>--client-cert-auth</c> asks. On any other
/// connection a certificate only admits the client. Its CA may serve a whole company, and anybody who gets a
/// certificate for the name root would otherwise read every key.
/// </summary>
internal sealed record CertificateSignIn;
