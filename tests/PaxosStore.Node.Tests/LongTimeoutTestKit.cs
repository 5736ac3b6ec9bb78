using Akka.Configuration;
using Akka.TestKit.Xunit2;

namespace PaxosStore.Testing;

/// <summary>A test kit with long timeouts, so that tests also pass on busy machines.</summary>
public abstract class LongTimeoutTestKit(Config? config = null) : TestKit(MaxWait.WithFallback(config ?? Config.Empty))
{
    private static readonly Config MaxWait = ConfigurationFactory.ParseString(
        """
        akka.test {
          single-expect-default = 30s
          default-timeout = 30s
        }
        """
    );
}
