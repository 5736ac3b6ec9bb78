namespace PaxosStore.Cli;

/// <summary>The standard streams of the program.</summary>
/// <param name="Input">Supplies the responses to prompts.</param>
/// <param name="Output">Receives only the command's result.</param>
/// <param name="Error">Receives progress, warnings and errors.</param>
/// <param name="Interactive">Whether the command may prompt the user and update progress in place.</param>
public sealed record Terminal(TextReader Input, TextWriter Output, TextWriter Error, bool Interactive);
