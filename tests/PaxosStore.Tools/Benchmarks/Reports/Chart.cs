using System.Security;
using System.Text;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Horizontal bars of ratios, with a line at 1.0. A longer bar is better.</summary>
internal sealed record Chart(string Title, IReadOnlyList<(string Label, double Ratio)> Bars)
{
    private const int Width = 720;
    private const int Left = 290;
    private const int LongestBar = 370;
    private const int Top = 44;
    private const int RowHeight = 24;

    /// <summary>Returns an SVG image. It has its own background, so it is legible on light and dark pages.</summary>
    public string ToSvg()
    {
        var bottom = Top + Bars.Count * RowHeight;
        var height = bottom + 30;
        var scale = LongestBar / Bars.Select(bar => bar.Ratio).Where(double.IsFinite).Append(1.25).Max();
        var title = SecurityElement.Escape(Title);
        var svg = new StringBuilder();
        svg.AppendLine(
            $$"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{{Width}}" height="{{height}}"
                 viewBox="0 0 {{Width}} {{height}}" role="img" font-family="sans-serif" font-size="13">
            <title>{{title}}</title>
            <style>
            svg { --background: #ffffff; --text: #1f2328; }
            @media (prefers-color-scheme: dark) { svg { --background: #0d1117; --text: #e6edf3; } }
            text { fill: var(--text); }
            </style>
            <rect width="100%" height="100%" rx="6" style="fill: var(--background, #ffffff)"/>
            <text x="16" y="26" font-size="15" font-weight="bold">{{title}}</text>
            """
        );
        foreach (var (index, (label, ratio)) in Bars.Index())
        {
            var y = Top + index * RowHeight;
            var length = double.IsFinite(ratio) ? ratio * scale : 0;
            var value = double.IsFinite(ratio) ? $"{ratio:F2}" : "–";
            var color = Math.Round(ratio, 2) >= 1 ? "#2f81f7" : "#db6d28";

            // The value of a short bar stands behind the line, so that the line does not cross it.
            svg.AppendLine(
                $"""
                <text x="{Left - 8}" y="{y + 16}" text-anchor="end">{SecurityElement.Escape(label)}</text>
                <rect x="{Left}" y="{y + 3}" width="{length:F1}" height="18" fill="{color}"/>
                <text x="{Left + Math.Max(length, scale) + 6:F1}" y="{y + 16}">{value}</text>
                """
            );
        }

        svg.AppendLine(
            $"""
            <path d="M{Left + scale:F1} {Top - 2}V{bottom + 4}" style="stroke: var(--text, #1f2328)"/>
            <text x="{Left + scale:F1}" y="{bottom + 19}" text-anchor="middle">1.0 = equal; longer is better</text>
            </svg>
            """
        );
        return svg.ToString();
    }
}
