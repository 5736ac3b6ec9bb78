using System.Text.RegularExpressions;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>What the sample's persistent entities have reported so far, in all processes.</summary>
internal sealed partial class Subscriptions(SampleNode[] nodes)
{
    private const int Price = 10;

    private readonly Report[] _reports = [.. nodes.SelectMany(node => Line().Matches(node.Log)).Select(Parse)];

    private readonly Report[] _revenue = [.. nodes.SelectMany(node => RevenueLine().Matches(node.Log)).Select(Parse)];

    public static string[] Customers { get; } = ["ann", "bob"];

    public int Renewals => _reports.Count(report => report.IsRenewal);

    /// <summary>Whether every customer has had a renewal since an earlier reading, and the projection has it.</summary>
    public bool AreAhead(Subscriptions earlier) =>
        Customers.All(customer =>
            earlier.MonthsOf(customer).DefaultIfEmpty().Max() is var month
            && MonthsOf(customer).Count() > earlier.MonthsOf(customer).Count()
            && _revenue.Any(report => report.Customer == customer && report.Month > month)
        );

    /// <summary>
    /// An entity that lost an acknowledged event renews for the same month again. One that recovered an event twice
    /// has paid too much. The projection's total is wrong if it has missed an event or applied one twice.
    /// </summary>
    public void AssertNothingIsLostOrDoubled()
    {
        Assert.All(Customers, customer => Assert.Distinct(MonthsOf(customer)));
        Assert.All(_reports.Concat(_revenue), report => Assert.Equal(report.Month * Price, report.Paid));
    }

    private static Report Parse(Match line) =>
        new(
            line.Groups["customer"].Value,
            line.Groups["renewal"].Success,
            int.Parse(line.Groups["month"].Value),
            int.Parse(line.Groups["paid"].Value)
        );

    [GeneratedRegex(
        @"subscriptions/(?<customer>\w+) (starts in|(?<renewal>renewed for)) month (?<month>\d+) "
            + @"and has paid (?<paid>\d+)\n"
    )]
    private static partial Regex Line();

    [GeneratedRegex(@"(?<customer>\w+) has brought (?<paid>\d+) up to month (?<month>\d+)\n")]
    private static partial Regex RevenueLine();

    private IEnumerable<int> MonthsOf(string customer) =>
        _reports.Where(report => report.IsRenewal && report.Customer == customer).Select(report => report.Month);

    private sealed record Report(string Customer, bool IsRenewal, int Month, int Paid);
}
