namespace PaxosStore.Testing.Differential;

/// <summary>
/// Sends random JSON, in every spelling that the gateway understands, to two empty etcd endpoints, and compares the
/// answers byte for byte. The first endpoint defines the expected results.
/// </summary>
public sealed class JsonDifferentialRun(string endpointA, string endpointB, int seed, int operations)
{
    /// <summary>Runs the comparison.</summary>
    public async Task<Report> RunAsync(CancellationToken cancellation = default)
    {
        var report = new Report(seed);
        var reference = new JsonApi(endpointA);
        var tested = new JsonApi(endpointB);
        var generator = new JsonGenerator(new Random(seed));
        await DifferentialLoop.RunAsync(report, operations, StepAsync, cancellation);
        return report;

        async Task StepAsync()
        {
            var (path, body) = generator.Next();
            report.Begin("KV", path);
            try
            {
                var expected = await reference.PostAsync(path, body);
                var actual = Comparable(await tested.PostAsync(path, body));
                if (expected.Status == 412)
                {
                    report.CountKnownDifference(KnownDifferences.PreconditionStatus);
                }

                var right = Comparable(expected);
                if (right != actual)
                {
                    report.AddDifference(path, body, right.ToString(), actual.ToString());
                }
            }
            catch (HttpRequestException e)
            {
                report.SetReferenceLost(path, body, e.Message);
            }
        }
    }

    /// <summary>
    /// Normalizes the parts of a response that may differ between correct servers. A failed precondition has HTTP
    /// status 412 in etcd 3.4 and 400 in later versions. If <paramref name="textCounts"/> is false, the error text is
    /// ignored, because it contains the position of a syntax error.
    /// </summary>
    public static JsonAnswer Comparable(JsonAnswer answer, bool textCounts = true)
    {
        var body = JsonApi.Comparable(answer.Body);
        if (!textCounts && body.StartsWith("{\"error\"", StringComparison.Ordinal))
        {
            body = body[body.LastIndexOf(',')..];
        }

        return answer with
        {
            Status = answer.Status == 412 ? 400 : answer.Status,
            Body = body,
        };
    }
}
