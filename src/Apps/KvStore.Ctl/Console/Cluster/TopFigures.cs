using System.Net;
using System.Text.Json.Nodes;

namespace KvStore.Ctl;

/// <summary>Gives the console's page the JSON of `kvctl top`.</summary>
internal static class TopFigures
{
    public static async Task<JsonObject> ReadAsync(
        TopGatherer gatherer,
        ConsoleRequest request,
        CancellationToken cancellation
    )
    {
        var query = new TopQuery
        {
            Prefix = request.Bytes("prefix"),
            Delimiter = request.Bytes("delimiter"),
            Depth = int.CreateSaturating(request.Integer("depth")),
            Sort = request.Text("sort"),
        };
        try
        {
            return JsonNode.Parse(TopJson.Of(await gatherer.GatherAsync(query, cancellation)))!.AsObject();
        }
        catch (CtlException refused) when (refused.Code == ExitCode.BadFeature)
        {
            return new()
            {
                ["unavailable"] =
                    "The server has no such figures: it is etcd, a gRPC proxy or an older KvStore. The Keys page counts the keys of each prefix.",
            };
        }
        catch (CtlException refused)
        {
            // The page has fields where the command has flags.
            throw new ConsoleException(HttpStatusCode.BadRequest, refused.Message.TrimStart('-'));
        }
    }
}
