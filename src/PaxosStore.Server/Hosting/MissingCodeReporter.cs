using System.Runtime.CompilerServices;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Reports each exception that shows a gap in NativeRoots.xml. Libraries often catch these and carry on without the
/// feature, so the report is the only sign. The tests fail on it.
/// </summary>
internal static class MissingCodeReporter
{
    public static void Start(TextWriter errors)
    {
        if (RuntimeFeature.IsDynamicCodeSupported)
        {
            return;
        }

        AppDomain.CurrentDomain.FirstChanceException += (_, thrown) =>
        {
            if (IsMissingCode(thrown.Exception))
            {
                errors.WriteLine($"error: the native executable lacks code; please report this: {thrown.Exception}");
            }
        };
    }

    private static bool IsMissingCode(Exception exception) =>
        exception is TypeLoadException or MissingMemberException
        || (exception is NotSupportedException && exception.Message.Contains(" is missing ", StringComparison.Ordinal));
}
