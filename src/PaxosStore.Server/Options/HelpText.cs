using System.Text;

namespace PaxosStore.Server.Options;

/// <summary>Creates the help, the reference page and the sample file from <c>reference.conf</c>.</summary>
internal static class HelpText
{
    private const int Width = 100;
    private const string Indent = "      ";

    private static readonly string[] CommonOptions =
    [
        "name",
        "data-dir",
        "config-file",
        "listen-client-urls",
        "advertise-client-urls",
        "listen-peer-urls",
        "initial-cluster",
        "join",
        "backup-dir",
        "ui",
        "consul",
        "zookeeper",
    ];

    /// <summary>The output of <c>--help</c>, or of <c>--help-all</c>.</summary>
    internal static string Render(bool all)
    {
        var text = new StringBuilder();
        text.Append(
            """
            PaxosStore: a distributed consensus store for etcd, Consul and ZooKeeper clients.

            Usage: paxosstore [--flag value | --flag=value]...

            Run a local single-member cluster:

              paxosstore
              paxosctl put hello world

            Run the first of three members (change the name and listen URLs for the others):

              paxosstore --name n1 \
                --listen-client-urls http://10.0.0.1:2379 --listen-peer-urls http://10.0.0.1:2380 \
                --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

            Run a local test cluster of three members (repeat with n2.conf and n3.conf):

              paxosstore --config-file config/three-nodes/n1.conf

            Run a Consul agent on an application's host (preview): paxosstore agent --help


            """
        );
        text.Append(Render(OptionTable.All.Where(option => all || CommonOptions.Contains(option.Name))));
        text.Append(
            """
            Other:
              --help
                  Print the common options.
              --help-all
                  Print all options, such as those for TLS, limits and logs.
              --version
                  Print the version.

            Options can be set in three ways, in increasing order of precedence:
              1. in a HOCON file named by --config-file:         paxosstore { name = "n1" } (or etcd's YAML)
              2. by environment variables:                       PAXOSSTORE_NAME=n1 (or etcd's ETCD_NAME)
              3. on the command line:                            --name n1
            Write durations with a unit: 100ms, 2s, 1m30s.
            Most other etcd flags are accepted and ignored; the log explains why.

            Exit codes: 0 stopped on request, 1 startup or runtime failure, 2 invalid options.
            More: docs/reference/configuration.md, config/paxosstore.conf, README.md

            """
        );
        return text.ToString();
    }

    /// <summary>Lists options under the headings of their groups.</summary>
    internal static string Render(IEnumerable<ConfigOption> options)
    {
        var text = new StringBuilder();
        foreach (var group in options.GroupBy(option => option.Group))
        {
            text.Append(group.Key).Append(":\n");
            foreach (var option in group)
            {
                AppendOption(text, option);
            }

            text.Append('\n');
        }

        return text.ToString();
    }

    /// <summary>The table of <c>docs/reference/configuration.md</c>.</summary>
    internal static string RenderMarkdown()
    {
        var text = new StringBuilder();
        foreach (var group in OptionTable.All.GroupBy(option => option.Group))
        {
            text.Append("### ").Append(group.Key).Append("\n\n| Flag | Default | Meaning |\n|---|---|---|\n");
            foreach (var option in group)
            {
                text.Append("| `")
                    .Append(option.Flag)
                    .Append("` | ")
                    .Append(FormatCell(option))
                    .Append(" | ")
                    .Append(Escape(option.Help))
                    .Append(" |\n");
            }

            text.Append('\n');
        }

        return text.ToString().TrimEnd('\n') + "\n";
    }

    /// <summary>The text of <c>config/paxosstore.conf</c>.</summary>
    internal static string RenderSample()
    {
        var text = new StringBuilder(
            """
            # Every option of a PaxosStore member with its default, generated from reference.conf. Copy this file,
            # uncomment the keys to change, and run:
            #
            #   paxosstore --config-file my.conf
            #
            # Environment variables (PAXOSSTORE_NAME=n1) and flags (--name n1) override the file.
            # See docs/reference/configuration.md.
            # The format is HOCON. Put addresses in quotation marks. Write durations as 100ms, 2s or 1m.

            # Settings of the actor system, rarely needed; see the Akka.NET documentation.
            #akka { }

            paxosstore {
            """
        );
        var options = OptionTable.All.Where(option => option.Name != OptionKeys.ConfigFile.Name);
        foreach (var group in options.GroupBy(option => option.Group))
        {
            text.Append("\n  # == ").Append(group.Key).Append(" ==\n");
            foreach (var option in group)
            {
                var derived = option.Default.Length == 0 ? $" Default: {option.DerivedDefault}." : "";
                AppendWrapped(text.Append('\n'), "  # ", option.Help + derived);
                text.Append("  #").Append(option.Name).Append(" = \"").Append(option.Default).Append("\"\n");
            }
        }

        return text.Append("}\n").ToString();
    }

    private static string FormatCell(ConfigOption option) =>
        option.Default is { Length: > 0 } value ? $"`{value}`" : Escape(option.DerivedDefault);

    private static string Escape(string text) => text.Replace("<", "\\<").Replace("|", "\\|").Replace("*", "\\*");

    private static void AppendOption(StringBuilder text, ConfigOption option)
    {
        text.Append("  ").Append(option.Flag).Append(' ').Append(option.Type.Placeholder);
        text.Append("   (default: ")
            .Append(option.Default.Length > 0 ? option.Default : option.DerivedDefault)
            .Append(")\n");
        AppendWrapped(text, Indent, option.Help);
    }

    private static void AppendWrapped(StringBuilder text, string prefix, string sentence)
    {
        var column = 0;
        foreach (var word in sentence.Split(' '))
        {
            if (column > 0 && column + 1 + word.Length > Width)
            {
                text.Append('\n');
                column = 0;
            }

            text.Append(column == 0 ? prefix : " ").Append(word);
            column += (column == 0 ? prefix.Length : 1) + word.Length;
        }

        text.Append('\n');
    }
}
