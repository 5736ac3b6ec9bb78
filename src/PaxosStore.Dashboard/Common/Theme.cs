using MudBlazor;

namespace PaxosStore.Dashboard.Common;

/// <summary>The colours and fonts. The fonts are the system's, so that the browser downloads none.</summary>
internal static class Theme
{
    public static MudTheme Default { get; } =
        new()
        {
            PaletteLight = new PaletteLight
            {
                Primary = "#4f46e5",
                Success = "#15803d",
                Warning = "#b45309",
                Error = "#dc2626",
                Info = "#0369a1",
                Background = "#f5f6f9",
                BackgroundGray = "#f6f7fa",
                Surface = "#ffffff",
                TextPrimary = "#1b2130",
                TextSecondary = "#626b7f",
                LinesDefault = "#e2e5ec",
                LinesInputs = "#cdd2dd",
            },
            PaletteDark = new PaletteDark
            {
                Primary = "#8f96ff",
                PrimaryContrastText = "#10131b",
                Success = "#4ade80",
                SuccessContrastText = "#10131b",
                Warning = "#fbbf24",
                Error = "#f87171",
                ErrorContrastText = "#10131b",
                Info = "#56b8f5",
                Background = "#10131b",
                BackgroundGray = "#141824",
                Surface = "#1a1f2c",
                TextPrimary = "#e6e9f2",
                TextSecondary = "#98a1b6",
                ActionDefault = "#98a1b6",
                OverlayDark = "rgba(0, 0, 0, 0.6)",
                LinesDefault = "#2a3143",
                LinesInputs = "#3b445b",
            },
            LayoutProperties = new LayoutProperties { DefaultBorderRadius = "8px" },
            Typography = new Typography
            {
                Default = new DefaultTypography
                {
                    FontFamily = ["-apple-system", "Segoe UI", "Roboto", "Helvetica", "Arial", "sans-serif"],
                    LetterSpacing = "normal",
                },
                Body1 = new Body1Typography { FontSize = "0.875rem" },
                Subtitle1 = new Subtitle1Typography { FontSize = "0.875rem" },
                Button = new ButtonTypography { TextTransform = "none", LetterSpacing = "normal" },
            },
        };
}
