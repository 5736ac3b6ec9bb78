namespace PaxosStore.Platform.Options;

/// <summary>How a message names an option, so that its reader finds it in the program that they run.</summary>
/// <remarks>
/// A message that may be shown by another member, or that is built far from the settings, says "the option NAME".
/// </remarks>
public enum OptionNames
{
    /// <summary>As the server's flags.</summary>
    Flags,

    /// <summary>As the options of a member inside an application.</summary>
    Embedded,
}

/// <summary>Renders the names of options.</summary>
public static class OptionNamesExtensions
{
    /// <summary>Returns what the user writes to set the option of this name in <c>reference.conf</c>.</summary>
    public static string Of(this OptionNames names, string option) =>
        names == OptionNames.Flags
            ? $"--{option}"
            : option switch
            {
                "name" => "Name",
                "data-dir" => "DataDirectory",
                "initial-cluster" or "initial-advertise-peer-urls" => "Members",
                "join" => "Join",
                "listen-peer-urls" => "ListenPeerUrl",
                "listen-client-urls" or "advertise-client-urls" => "ListenClientUrl",
                "auto-compaction-retention" => "CompactionRetention",
                _ => $"Settings:{option}",
            };
}
