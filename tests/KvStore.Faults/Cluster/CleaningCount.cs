using System.Globalization;
using KvStore.Grpc;

namespace KvStore.Faults;

/// <summary>
/// Adds up the cleanings of the members' stores. A member's counter begins anew with each process, so the cleanings
/// between the last reading and a kill are missed.
/// </summary>
internal sealed class CleaningCount
{
    private readonly Dictionary<(string Member, int Start), long> _byProcess = [];

    public long Total => _byProcess.Values.Sum();

    /// <summary>False for the unified layout, and for releases that do not count their cleanings.</summary>
    public bool IsExpected { get; private set; }

    public async Task ReadAsync(Member member)
    {
        const string Done = "kvstore_store_cleanings_total{result=\"done\"} ";
        try
        {
            var lines = (await member.Client.Library.Maintenance.MetricsAsync()).Split('\n');
            IsExpected |= lines.Contains("kvstore_store_layout{layout=\"split\"} 1");
            if (Array.Find(lines, static line => line.StartsWith(Done, StringComparison.Ordinal)) is { } done)
                _byProcess[(member.Name, member.Server.Starts)] = long.Parse(
                    done[Done.Length..],
                    CultureInfo.InvariantCulture
                );
        }
        catch (GrpcException)
        {
            // The next reading includes these cleanings.
        }
    }
}
