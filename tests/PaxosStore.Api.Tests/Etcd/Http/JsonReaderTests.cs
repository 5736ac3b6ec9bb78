using System.Buffers;
using System.Text;
using Etcdserverpb;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Tests.Etcd.Http;

/// <summary>The forms that protobuf's JSON mapping allows, and that only the gateway of old etcd refuses.</summary>
public class JsonReaderTests
{
    [Theory]
    [InlineData("30.0", 30)]
    [InlineData("\"30.0\"", 30)]
    [InlineData("3e1", 30)]
    [InlineData("1e+00", 1)]
    [InlineData("-1.5E1", -15)]
    [InlineData("300e-1", 30)]
    [InlineData("-0.0", 0)]
    [InlineData("9.223372036854775807e18", long.MaxValue)]
    public void An_integer_may_have_any_notation(string json, long expected) =>
        Assert.Equal(expected, Read("limit", json).Limit);

    [Theory]
    [InlineData("YQ", "61")]
    [InlineData("YWI", "6162")]
    [InlineData("-_8=", "FBFF")]
    [InlineData("-_8", "FBFF")]
    [InlineData(@"Yg\n==", "62")]
    [InlineData(@"Yg\r\n", "62")]
    public void Bytes_may_have_either_alphabet_and_no_padding(string text, string expected) =>
        Assert.Equal(expected, Convert.ToHexString(Read("key", $"\"{text}\"").Key.Span));

    [Theory]
    [InlineData("limit", "1.5")]
    [InlineData("limit", "1e-1")]
    [InlineData("limit", "1.00000000000000000000000000000001")]
    [InlineData("limit", "1e19")]
    [InlineData("limit", "1e99999999999")]
    [InlineData("key", "\"Y\"")]
    [InlineData("key", "\"YQ=\"")]
    public void A_value_is_never_rounded_or_guessed(string field, string json) =>
        Assert.Throws<JsonShapeException>(() => Read(field, json));

    private static RangeRequest Read(string field, string json)
    {
        var request = new RangeRequest();
        JsonReader.Read(new ReadOnlySequence<byte>(Encoding.UTF8.GetBytes($"{{\"{field}\":{json}}}")), request);
        return request;
    }
}
