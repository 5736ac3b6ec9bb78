using System.Diagnostics;
using System.Reflection;

/// <summary>Shows, with nothing but the runtime, the fault of Wine 8 that stops a member from dialing.</summary>
/// <remarks>
/// <list type="number">
/// <item>Without dynamic code, .NET makes a call by reflection in native code, so an exception in that call passes
/// through the exception dispatch of Windows.</item>
/// <item>Wine puts a frame of its own on the thread's list of handlers, and calls the runtime's handler. That handler
/// resumes at the catch block without returning, so Wine's frame stays on the list.</item>
/// <item>At the next native exception, Wine calls whatever has overwritten that frame, and the thread dies.</item>
/// </list>
/// </remarks>
internal static class ReflectionFault
{
    public static void Show()
    {
        var hasSurvived = false;
        var thread = new Thread(() =>
        {
            CatchAt(depth: 200);
            CatchAt(depth: 0);
            hasSurvived = true;
        });
        thread.Start();
        thread.Join();
        Console.WriteLine(hasSurvived ? "This Wine does not have the fault." : "Wine has killed the thread.");

        // An orderly end would wait for the dead thread.
        Process.GetCurrentProcess().Kill();
    }

    public static void Fail() => throw new InvalidOperationException();

    private static int CatchAt(int depth)
    {
        if (depth > 0)
        {
            return CatchAt(depth - 1) + 1;
        }

        try
        {
            typeof(ReflectionFault).GetMethod(nameof(Fail))!.Invoke(null, null);
            return 1;
        }
        catch (TargetInvocationException)
        {
            return 0;
        }
    }
}
