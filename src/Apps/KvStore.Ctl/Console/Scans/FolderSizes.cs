using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>
/// Asks KvStore's Top service for the sizes of folders, which it knows without reading a value. The answer omits
/// folders with long names, and omits all folders if the server is etcd or the user lacks the root role.
/// <see cref="KeyScans.MeasureAsync"/> can measure the omitted ones.
/// </summary>
internal sealed class FolderSizes(KvClient client, ScanPace pace)
{
    /// <summary>
    /// Maximum number of extra Top calls, one for each folder that the report on its parent folder lacks. They are
    /// limited because closing the page does not cancel the request.
    /// </summary>
    public const int OwnReportsMax = 10;

    public static JsonObject Describe(ByteString path, long bytes) =>
        new() { ["path"] = path.ToBase64(), ["bytes"] = bytes };

    /// <summary>
    /// Returns the sizes of `folders`. They are children of `prefix`, so one Top report on it usually covers all.
    /// </summary>
    public async Task<JsonObject> ReadAsync(ConsoleRequest request, CancellationToken cancellation)
    {
        var folders = request.Folders();
        var delimiter = request.Bytes("delimiter");
        var sizes = new List<JsonObject>();
        try
        {
            var parent = await ReportAsync(request.Bytes("prefix"), delimiter, cancellation);
            var ownReports = 0;
            foreach (var folder in folders)
            {
                var row = parent?.Prefixes.FirstOrDefault(row => !row.IsKey && row.Name.Equals(folder));
                if (row is null && ownReports++ < OwnReportsMax)
                    row = (await ReportAsync(folder, delimiter, cancellation))?.Total;
                if (row is not null)
                    sizes.Add(Describe(folder, row.Bytes));
            }
        }
        catch (GrpcException refused) when (refused.Code is StatusCode.Unimplemented or StatusCode.PermissionDenied)
        {
            sizes.Clear();
        }

        return new() { ["sizes"] = PageJson.List(sizes, static size => size) };
    }

    private async Task<TopResponse?> ReportAsync(
        ByteString prefix,
        ByteString delimiter,
        CancellationToken cancellation
    )
    {
        if (prefix.Length > TopQuery.PrefixBytesMax || delimiter.Length is 0 or > TopQuery.DelimiterBytesMax)
            return null;
        var request = new TopQuery
        {
            Prefix = prefix,
            Delimiter = delimiter,
            WindowSeconds = 1,
        }.ToRequest();
        return (await pace.RunAsync(() => client.Maintenance.TopAsync(request, cancellation), cancellation)).Answer;
    }
}
