using Microsoft.Win32.SafeHandles;
using Spectre.Console;

namespace PaxosStore.Cli;

/// <summary>The standard streams of the program.</summary>
/// <param name="Input">Supplies values and passwords that are piped in.</param>
/// <param name="Output">Receives only the command's result, as UTF-8 or as the bytes of a value.</param>
/// <param name="Error">Receives warnings and errors.</param>
public sealed record Terminal(Stream Input, Stream Output, TextWriter Error)
{
    private const int DefaultWidth = 80;

    /// <summary>The width in columns if <see cref="Output"/> is a terminal; null if it is a pipe or a file.</summary>
    public int? Width { get; init; }

    /// <summary>The console for prompts and progress; null if no user can answer.</summary>
    public IAnsiConsole? Interactive { get; init; }

    /// <summary>The directory in which the user runs the command.</summary>
    public string WorkingDirectory { get; init; } = ".";

    /// <summary>Opens the streams of this process.</summary>
    public static Terminal Open() =>
        new(Console.OpenStandardInput(), OpenOutput(), Console.Error)
        {
            Width = Console.IsOutputRedirected ? null : GetWidth(),
            Interactive = Console.IsInputRedirected || Console.IsErrorRedirected ? null : CreateConsole(),
        };

    private static int GetWidth() => Console.WindowWidth > 0 ? Console.WindowWidth : DefaultWidth;

    private static IAnsiConsole CreateConsole() =>
        AnsiConsole.Create(new() { Out = new AnsiConsoleOutput(Console.Error), Interactive = InteractionSupport.Yes });

    // The console's stream ignores a closed pipe, so 'watch | head -1' would never end.
    private static Stream OpenOutput()
    {
        if (Console.IsOutputRedirected && !OperatingSystem.IsWindows())
        {
            var pipe = new FileStream(new SafeFileHandle(1, ownsHandle: false), FileAccess.Write, bufferSize: 0);
            if (!pipe.CanSeek)
            {
                return pipe;
            }
        }

        return Console.OpenStandardOutput();
    }
}
