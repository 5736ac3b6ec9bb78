using System.Text;

namespace PaxosStore.Api.Tests.Http;

/// <summary>The transactions of the HTTP facade.</summary>
public class TxnTests : FacadeTest
{
    private const string Put = "{'type':'put','key':'b','value':'v','ttl':1000}";

    [Fact]
    public async Task All_changes_have_one_revision()
    {
        await PutAsync("/kv/old", "v");

        var reply = await TxnAsync(
            """
            {'then':[
              {'type':'put','key':'a','value':'gr\u00FCn\n','valueBase64':null,'ttl':null},
              {'keyBase64':'/w==','valueBase64':'/wA=','ttl':1000,'type':'put'},
              {'type':'delete','key':'old'},
              {'type':'delete','key':'missing'}]}
            """
        );

        Assert.Equal((204, "\"3\"", 3), (reply.Status, reply.Header("ETag"), reply.Revision));
        Assert.Equal(
            """{"revision":3,"entries":[{"key":"a","value":"grün\n","revision":3},"""
                + """{"keyBase64":"/w==","valueBase64":"/wA=","revision":3}]}""",
            (await GetAsync("/kv")).Text.TrimEnd()
        );
        Assert.Equal(204, (await RenewAsync("%FF")).Status);
        await AssertRefusedAsync(409, "POST", "/renew/a");
    }

    /// <summary>The key <c>k</c> has the ETag "2" and the value <c>v</c>.</summary>
    [Theory]
    [InlineData("", "")]
    [InlineData("{'key':'k','etag':2},{'key':'k','etag':'2'},{'key':'k','etag':'W/\\'2\\''}", "")]
    [InlineData("{'key':'k','exists':true},{'key':'new','exists':false},{'key':'k','value':'v'}", "")]
    [InlineData("{'key':'k','etag':2},{'key':'k','etag':3},{'key':'new','etag':2}", "1,2")]
    [InlineData("{'key':'k','exists':false},{'key':'new','exists':true}", "0,1")]
    [InlineData("{'key':'k','value':'w'},{'key':'k','exists':true},{'key':'new','value':''}", "0,2")]
    public async Task Changes_happen_only_if_all_conditions_hold(string conditions, string failed)
    {
        await PutAsync("/kv/k", "v");

        var reply = await TxnAsync($"{{'if':[{conditions}],'then':[{Put},{{'type':'delete','key':'k'}}]}}");

        var state = (reply.Status, Api.Store.View.Revision, Api.Store.View.LeaseCount);
        Assert.Equal(failed == "" ? (204, 3, 1) : (412, 2, 0), state);
        Assert.Contains(failed == "" ? "" : $"\"failed\":[{failed}]", reply.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "not valid JSON")]
    [InlineData("{'then':[PUT]", "not valid JSON")]
    [InlineData("{'then':[PUT]} {}", "not valid JSON")]
    [InlineData("{'if':[{'key':'k','etag':}],'then':[PUT]}", "line 1, byte 26")]
    [InlineData("[PUT]", "must be an object")]
    [InlineData("{'then':[]}", "at least one change")]
    [InlineData("{'iff':[],'then':[PUT]}", "It takes: if, then")]
    [InlineData("{'if':[{'key':'k','etag':9}],'if':[],'then':[PUT]}", "repeated property")]
    [InlineData("{'if':null,'then':[PUT]}", "must be an array")]
    [InlineData("{'if':['k'],'then':[PUT]}", "if[0] must be an object")]
    [InlineData("{'if':[{'key':'k'}],'then':[PUT]}", "exactly one of")]
    [InlineData("{'if':[{'key':'k','etag':null}],'then':[PUT]}", "exactly one of")]
    [InlineData("{'if':[{'key':'k','etag':2,'exists':true}],'then':[PUT]}", "exactly one of")]
    [InlineData("{'if':[{'key':'k','etag':''}],'then':[PUT]}", "if[0].etag must be an ETag")]
    [InlineData("{'if':[{'key':'k','etag':0}],'then':[PUT]}", "if[0].etag must be an ETag")]
    [InlineData("{'if':[{'key':'k','exists':'no'}],'then':[PUT]}", "true or false")]
    [InlineData("{'if':[{'key':'','exists':false}],'then':[PUT]}", "needs a key")]
    [InlineData("{'then':[PUT,{'type':'delete','key':'b'}]}", "then[1] changes a key for the second time")]
    [InlineData("{'then':[PUT,{'type':'get','key':'k'}]}", "then[1] needs the type")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k'}]}", "needs a value")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k','value':{}}]}", "then[1].value must be a string")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k','value':'\\ud800'}]}", "not Unicode")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k','valueBase64':'?'}]}", "must be base64")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k','value':'','valueBase64':''}]}", "Keep one")]
    [InlineData("{'then':[PUT,{'type':'put','key':'k','value':'','ttl':0}]}", "then[1].ttl must be a whole number")]
    [InlineData("{'then':[PUT,{'type':'delete','key':'k','etag':9}]}", "It takes: type")]
    [InlineData("{'then':[PUT,{'type':'delete','key':'k','value':'v'}]}", "takes no value")]
    public async Task Bad_input_changes_nothing_and_is_told_what_to_change(string json, string advice) =>
        AssertInvalid(400, advice, await TxnAsync(json.Replace("PUT", Put, StringComparison.Ordinal)));

    [Fact]
    public async Task A_condition_in_a_header_is_not_ignored() =>
        AssertInvalid(400, "Put conditions in", await TxnAsync($"{{'then':[{Put}]}}", ("If-Match", "\"9\"")));

    /// <summary>A library repeats a POST after a 504, and may have consumed its body by then.</summary>
    [Fact]
    public async Task The_repeat_of_a_stored_transaction_does_not_say_that_it_did_not_happen()
    {
        const string Claim = $"{{'if':[{{'key':'b','exists':false}}],'then':[{Put}]}}";
        Assert.Equal(204, (await TxnAsync(Claim)).Status);

        Testing.FacadeReply[] repeats = [await TxnAsync(Claim), await TxnAsync("")];

        Assert.Equal(
            [(412, "attempt-refused"), (400, "attempt-refused")],
            repeats.Select(reply => (reply.Status, reply.Json.GetProperty("outcome").GetString()))
        );
    }

    [Theory]
    [InlineData("Idempotency-Key")]
    [InlineData("x-idempotency-key")]
    [InlineData("Repeatability-Request-ID")]
    public async Task A_write_that_asks_to_be_applied_once_is_refused_and_a_read_or_a_renewal_is_not(string header)
    {
        AssertInvalid(400, "is not supported", await TxnAsync($"{{'then':[{Put}]}}", (header, "1")));
        await PutAsync("/kv/k?ttl=1000", "v");
        await AssertRefusedAsync(400, "PUT", "/kv/k", (header, "1"));
        await AssertRefusedAsync(400, "DELETE", "/kv/k", (header, "1"));

        Assert.Equal(200, (await GetAsync("/kv/k", (header, "1"))).Status);
        Assert.Equal(204, (await RenewAsync("k", (header, "1"))).Status);
    }

    [Fact]
    public async Task A_generated_client_takes_the_message_of_its_exception_from_the_detail()
    {
        var schemas = (await GetAsync("/openapi.json")).Json.GetProperty("components").GetProperty("schemas");
        var detail = schemas.GetProperty("Problem").GetProperty("properties").GetProperty("detail");

        Assert.True(detail.GetProperty("x-ms-primary-error-message").GetBoolean());
    }

    [Fact]
    public async Task A_transaction_has_the_limits_of_the_etcd_API()
    {
        static string Puts(int count, string value) =>
            $"{{'if':[{Join(count, i => $"{{'key':'{i}','exists':false}}")}],"
            + $"'then':[{Join(count, i => $"{{'type':'put','key':'{i}','value':'{value}','ttl':1000}}")}]}}";

        static string Join(int count, Func<int, string> item) =>
            string.Join(',', Enumerable.Range(0, count).Select(item));

        AssertInvalid(400, "--max-txn-ops", await TxnAsync(Puts(129, "")));
        var large = await TxnAsync(Puts(2, new string('v', 800_000)), ("Expect", "100-continue"));
        AssertInvalid(413, "--max-request-bytes", large);
        AssertInvalid(400, "not Unicode", await SendAsync("POST", "/txn", Encoding.Latin1.GetBytes("{\"\u00FF\":1}")));

        Assert.Equal(204, (await TxnAsync(Puts(128, new string('v', 12_000)))).Status);
        Assert.Equal(128, (await TxnAsync(Puts(128, ""))).Json.GetProperty("failed").GetArrayLength());
    }

    private void AssertInvalid(int status, string advice, Testing.FacadeReply reply)
    {
        Assert.Contains(advice, reply.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
        Assert.Equal((status, "attempt-refused"), (reply.Status, reply.Json.GetProperty("outcome").GetString()));
        Assert.Equal((1, 0), (Api.Store.View.Revision, Api.Store.View.LeaseCount));
    }
}
