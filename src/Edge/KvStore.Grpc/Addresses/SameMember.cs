using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Grpc;

/// <summary>
/// Checks whether two lists of URLs belong to the same member. As in etcd, the texts must be equal, or the hosts must
/// have the same addresses. People use a host name in one flag and its address in another.
/// </summary>
internal static class SameMember
{
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long to retry failed DNS lookups, as in etcd. A pod's name appears only some time after the pod starts.
    /// </summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// False if the lists cannot match even after DNS lookups: the number of URLs, a scheme or a port differs.
    /// </summary>
    public static bool IsPossible(IReadOnlyList<string> left, IReadOnlyList<string> right) =>
        left.Select(WithoutHost)
            .Order(StringComparer.Ordinal)
            .SequenceEqual(right.Select(WithoutHost).Order(StringComparer.Ordinal), StringComparer.Ordinal);

    /// <param name="left">URLs in the form of <see cref="MemberUrl.Text"/>.</param>
    /// <param name="right">The URLs to compare with, in the same form.</param>
    /// <param name="patience">How long to repeat failed look-ups.</param>
    /// <param name="onUnresolved">Called for each failed look-up.</param>
    /// <param name="stop">Cancels the waiting.</param>
    public static async Task<bool> IsAtAsync(
        IReadOnlyList<string> left,
        IReadOnlyList<string> right,
        TimeSpan patience,
        Action<string>? onUnresolved,
        CancellationToken stop
    )
    {
        if (left.ToHashSet(StringComparer.Ordinal).SetEquals(right))
            return true;
        if (!IsPossible(left, right))
            return false;
        var until = Environment.TickCount64 + (long)patience.TotalMilliseconds;
        while (true)
        {
            try
            {
                var ofLeft = await ResolveAsync(left, stop).ConfigureAwait(false);
                var ofRight = await ResolveAsync(right, stop).ConfigureAwait(false);
                return Match(ofLeft, ofRight);
            }
            catch (SocketException unresolved)
            {
                onUnresolved?.Invoke(unresolved.Message);
                if (Environment.TickCount64 + _retryDelay.TotalMilliseconds > until)
                    return false;
                await Task.Delay(_retryDelay, stop).ConfigureAwait(false);
            }
        }
    }

    private static string WithoutHost(string text) =>
        MemberUrl.TryReadOwn(text, out var url, out _) && !url.IsSocket
            ? string.Create(CultureInfo.InvariantCulture, $"{url.Scheme}:{url.Port}")
            : text;

    /// <summary>True if each left URL can be paired with a right URL that shares an address.</summary>
    private static bool Match(List<HashSet<string>> left, List<HashSet<string>> right)
    {
        foreach (var url in left)
        {
            if (right.Find(url.Overlaps) is not { } same)
                return false;
            right.Remove(same);
        }

        return true;
    }

    private static async Task<List<HashSet<string>>> ResolveAsync(IReadOnlyList<string> urls, CancellationToken stop)
    {
        var resolved = new List<HashSet<string>>(urls.Count);
        foreach (var text in urls)
        {
            var spellings = new HashSet<string>(StringComparer.Ordinal) { text };
            if (MemberUrl.TryReadOwn(text, out var url, out _) && !url.IsSocket)
            {
                IPAddress[] addresses = [];
                if (IPAddress.TryParse(url.Host, out var literal))
                    addresses = [literal];
                else if (url.Host.Length > 0)
                    addresses = await Dns.GetHostAddressesAsync(url.Host, stop).ConfigureAwait(false);
                foreach (var address in addresses)
                    spellings.Add(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"{url.Scheme}://{new IPEndPoint(address, url.Port)}"
                        )
                    );
            }

            resolved.Add(spellings);
        }

        return resolved;
    }
}
