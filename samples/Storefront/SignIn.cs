using System.Security.Claims;
using System.Security.Cryptography;
using System.Text;

namespace Storefront;

/// <summary>Stands in for your own sign-in. It has two accounts, each in the role of its own name.</summary>
internal sealed class SignIn
{
    /// <summary>Gets the password of each account. They are new at each start.</summary>
    public Dictionary<string, string> Passwords { get; } =
        new()
        {
            ["customer"] = RandomNumberGenerator.GetHexString(16, lowercase: true),
            ["staff"] = RandomNumberGenerator.GetHexString(16, lowercase: true),
        };

    /// <summary>Answers the right password with a cookie.</summary>
    public IResult Check(Login login) =>
        Passwords.TryGetValue(login.Name, out var password)
        && CryptographicOperations.FixedTimeEquals(
            Encoding.UTF8.GetBytes(password),
            Encoding.UTF8.GetBytes(login.Password)
        )
            ? Results.SignIn(
                new ClaimsPrincipal(
                    new ClaimsIdentity([new(ClaimTypes.Name, login.Name), new(ClaimTypes.Role, login.Name)], "password")
                )
            )
            : Results.Unauthorized();
}

internal sealed record Login(string Name = "", string Password = "");
