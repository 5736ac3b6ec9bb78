using System.Security.Cryptography.X509Certificates;
using PaxosStore.Api.ZooKeeper;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>The expected names are those of <c>X500Principal.getName()</c> in Java 17.</summary>
public sealed class JavaSubjectTests
{
    [Theory]
    [InlineData("30243122300f060a0992268993f22c640101130175300f060a0992268993f22c640119160178", "UID=u+DC=x")]
    [InlineData("301f310b30090603550405130231323110300e06035504030c076120623d23c3bc", @"CN=a b\=\#ü,2.5.4.5=#13023132")]
    [InlineData("30123110300e060355040313072020615f2a6220", @"CN=\ \ a_*b\ ")]
    public void A_subject_is_formatted_as_in_Java(string encoded, string expected) =>
        Assert.Equal(expected, JavaSubject.Format(new X500DistinguishedName(Convert.FromHexString(encoded))));
}
