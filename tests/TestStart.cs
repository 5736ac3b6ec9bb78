using System.Runtime.CompilerServices;

namespace PaxosStore.Testing;

/// <summary>Directory.Build.props compiles this file into every test project.</summary>
internal static class TestStart
{
    [ModuleInitializer]
    internal static void Isolate() => Isolation.Apply();
}
