using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Simulation;

/// <summary>
/// Generates a member's peer URLs: a valid URL, a probably malformed URL, or both. The API refuses invalid URLs, but
/// member lists written by an older version may contain them.
/// </summary>
internal static class OddAddresses
{
    /// <summary>
    /// Returns random addresses, seeded by the request ID so that the run's random sequence is unaffected.
    /// </summary>
    public static IReadOnlyList<string> Of(RequestId request, MemberId member)
    {
        var chance = new Prng(request.Value);
        var good = $"http://m{member}:2380";
        return chance.Below(4) switch
        {
            0 => [OddUrls.Next(chance)],
            1 => [good, OddUrls.Next(chance)],
            _ => [good],
        };
    }
}
