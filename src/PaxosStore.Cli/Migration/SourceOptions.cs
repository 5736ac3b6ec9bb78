using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Migration;

/// <summary>The connection options for the source of a migration, where they differ from the cluster's.</summary>
internal static class SourceOptions
{
    internal static readonly Option<string> User = For(CommonOptions.User);

    internal static readonly Option<string>[] Tls =
    [
        For(CommonOptions.CaCert),
        For(CommonOptions.Cert),
        For(CommonOptions.Key),
    ];

    /// <summary>Returns the source's counterpart of one of the cluster's options.</summary>
    internal static Option<string> Of(Option<string> option) =>
        Tls.Append(User).Single(own => own.Name == NameOf(option));

    private static Option<string> For(Option<string> option) =>
        Symbols.Text(NameOf(option), option.HelpName!, $"As {option.Name}, for the source (default: the same).");

    private static string NameOf(Option<string> option) => $"--source-{option.Name.TrimStart('-')}";
}
