using System.Text.Json.Nodes;
using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Answers the page's request for a folder. A user who may not read all of the folder gets the parts that the user's
/// roles allow.
/// </summary>
internal sealed class KeyTree(KeyReader read, AccessLists access, TimeProvider time)
{
    public async Task<JsonObject> ListAsync(ConsoleRequest request, CancellationToken cancellation)
    {
        var prefix = request.Bytes("prefix");
        var folder = ScanRange.Prefix(prefix);
        try
        {
            return await ListPartsAsync([folder], isRestricted: false);
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.PermissionDenied)
        {
            var parts = folder.Within(await access.ReadableAsync(cancellation)).ToList();
            if (parts.Count == 0)
                throw;
            return await ListPartsAsync(parts, isRestricted: true);
        }

        async Task<JsonObject> ListPartsAsync(List<ScanRange> readable, bool isRestricted)
        {
            var page = await new FolderScan(read, prefix, request.Bytes("delimiter"), readable, time).ReadAsync(
                request.Bytes("from"),
                cancellation
            );
            return new()
            {
                ["children"] = PageJson.List(page.Children, static child => new JsonObject
                {
                    ["path"] = child.Path.ToBase64(),
                    ["keys"] = child.Keys,
                }),
                ["next"] = page.Next?.ToBase64(),
                ["isRestricted"] = isRestricted,
            };
        }
    }
}
