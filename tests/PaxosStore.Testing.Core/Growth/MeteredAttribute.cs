using System.Reflection;
using Xunit.Sdk;

namespace PaxosStore.Testing.Growth;

/// <summary>
/// Runs the tests of an assembly under the <see cref="AllocationMeter"/>. A violation fails the next test that ends,
/// which is usually the one that caused it.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class MeteredAttribute : BeforeAfterTestAttribute
{
    /// <inheritdoc/>
    public override void Before(MethodInfo methodUnderTest) => AllocationMeter.Install();

    /// <inheritdoc/>
    public override void After(MethodInfo methodUnderTest)
    {
        if (AllocationMeter.TakeViolations() is [_, ..] violations)
        {
            Assert.Fail($"Work has exceeded its charge:\n{string.Join('\n', violations)}");
        }
    }
}
