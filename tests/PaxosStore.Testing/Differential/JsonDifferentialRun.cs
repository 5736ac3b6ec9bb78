namespace PaxosStore.Testing.Differential;

/// <summary>
/// Sends random JSON, in every spelling that the gateway understands, to two empty etcd endpoints, and compares the
/// answers byte for byte. The first endpoint is right by definition.
/// </summary>
public sealed class JsonDifferentialRun(string endpointA, string endpointB, int seed, int operations)
{
    private const int MaxDifferences = 10;

    /// <summary>
    /// Runs the comparison. It stops after a few differences, because later ones would only follow from them.
    /// </summary>
    public async Task<Report> RunAsync(CancellationToken cancellation = default)
    {
        var report = new Report(seed);
        var reference = new JsonApi(endpointA);
        var tested = new JsonApi(endpointB);
        var generator = new JsonGenerator(new Random(seed));
        while (
            report.Operations < operations && report.Differences.Count < MaxDifferences && report.ReferenceLost is null
        )
        {
            cancellation.ThrowIfCancellationRequested();
            var (path, body) = generator.Next();
            report.Begin("KV", path);
            try
            {
                var expected = await reference.PostAsync(path, body);
                var actual = Comparable(await tested.PostAsync(path, body));
                if (expected.Status == 412)
                {
                    report.Exempt(NamedExceptions.PreconditionStatus);
                }

                if (Comparable(expected) is var right && right != actual)
                {
                    report.Differ(path, body, right.ToString(), actual.ToString());
                }
            }
            catch (HttpRequestException e)
            {
                report.Lose(path, body, e.Message);
            }
        }

        return report;
    }

    /// <summary>
    /// Removes from an answer what two correct servers may answer differently. A failed precondition has the HTTP
    /// status 412 in etcd 3.4 and 400 in later versions. With <paramref name="textCounts"/> false the text of an error
    /// does not count, because it names the place of a syntax error.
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
