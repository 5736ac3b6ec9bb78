using System.Runtime.InteropServices;

namespace PaxosStore.Server.Tests;

/// <summary>Checks the native server for code in which the runtime cannot suspend a thread safely.</summary>
public sealed class NativeCodeTests
{
    private const int ProgramHeaderBytes = 56;
    private const int UnwindIndexSegment = 0x6474e550;
    private const byte PopRbp = 0x5d;
    private const byte Jump = 0xe9;

    /// <summary>The comment on <c>FastTailCalls</c> in src/ToolPackage.props gives the reason.</summary>
    [SkippableFact]
    public void No_method_ends_with_a_tail_call_to_itself()
    {
        Skip.If(ServerProcess.Program.EndsWith(".dll", StringComparison.Ordinal), "the server is not native");
        Skip.IfNot(
            OperatingSystem.IsLinux() && RuntimeInformation.OSArchitecture == Architecture.X64,
            "the test reads x86-64 ELF files"
        );
        var image = File.ReadAllBytes(ServerProcess.Program);
        var starts = ReadMethodStarts(image);

        var unsafeMethods = starts.SkipLast(1).Where((start, index) => JumpsToStart(start, starts[index + 1]));

        Assert.NotEmpty(starts);
        Assert.Empty(unsafeMethods);

        bool JumpsToStart(int start, int end) =>
            Enumerable
                .Range(start, end - start)
                .Any(at =>
                    image[at] == PopRbp
                    && image[at + 1] == Jump
                    && at + 6L + BitConverter.ToInt32(image, at + 2) == start
                );
    }

    /// <summary>Returns the file offsets of all methods from the sorted table in <c>.eh_frame_hdr</c>.</summary>
    private static int[] ReadMethodStarts(byte[] image)
    {
        var headers = BitConverter.ToInt32(image, 32);
        var header = Enumerable
            .Range(0, BitConverter.ToInt16(image, 56))
            .Select(number => headers + (number * ProgramHeaderBytes))
            .Single(at => BitConverter.ToInt32(image, at) == UnwindIndexSegment);
        var table = BitConverter.ToInt32(image, header + 8);
        return
        [
            .. Enumerable
                .Range(0, BitConverter.ToInt32(image, table + 8))
                .Select(entry => table + BitConverter.ToInt32(image, table + 12 + (entry * 8))),
        ];
    }
}
