using System.Text.RegularExpressions;
using KvStore.Platform;
using Bcrypt = BCrypt.Net.BCrypt;

namespace KvStore.Api;

/// <summary>
/// Hashes passwords with bcrypt, using BCrypt.Net-Next (docs/internals/adr/0010). As in etcd, the hashes begin with
/// <c>$2a$</c>.
/// </summary>
public sealed partial class BcryptPasswords : IPasswordHashes
{
    private BcryptPasswords() { }

    public static BcryptPasswords Instance { get; } = new();

    public string Hash(string password, int cost) => Bcrypt.HashPassword(password, cost);

    public bool Matches(string password, string hash) => Form().IsMatch(hash) && Bcrypt.Verify(password, hash);

    /// <summary>
    /// The form of a valid hash: the cost, 22 characters of salt and 31 of hash. The package throws for other texts.
    /// </summary>
    [GeneratedRegex(@"\A\$2[aby]\$(0[4-9]|[12][0-9]|3[01])\$[./A-Za-z0-9]{53}\z")]
    private static partial Regex Form();
}
