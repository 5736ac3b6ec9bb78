namespace PaxosStore.Cli;

/// <summary>Input and output of a run.</summary>
/// <param name="Input">The operator's answers to questions.</param>
/// <param name="Output">The result, and nothing else.</param>
/// <param name="Error">Progress, warnings and errors.</param>
/// <param name="Interactive">
/// Whether a person uses the terminal: the command may overwrite progress and ask questions.
/// </param>
public sealed record Terminal(TextReader Input, TextWriter Output, TextWriter Error, bool Interactive);
