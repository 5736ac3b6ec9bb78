namespace PaxosStore.Dashboard.Users;

/// <summary>An input of a form: a text, a password, or one of some choices.</summary>
public sealed record FormField(string Label, bool IsSecret = false, params IReadOnlyList<string> Choices);

/// <summary>A change of users, roles or tokens. Without fields, it only asks for a confirmation.</summary>
/// <param name="Title">The heading.</param>
/// <param name="Effect">The description of the consequence.</param>
/// <param name="Verb">The label of the confirming button.</param>
/// <param name="Fields">The inputs.</param>
/// <param name="SubmitAsync">Makes the change with the values of the fields. Returns a text to show, or null.</param>
public sealed record UserForm(
    string Title,
    string Effect,
    string Verb,
    IReadOnlyList<FormField> Fields,
    Func<string[], Task<string?>> SubmitAsync
)
{
    /// <summary>Gets the explanation of the text that <see cref="SubmitAsync"/> returns.</summary>
    public string ResultNote { get; init; } = "";
}
