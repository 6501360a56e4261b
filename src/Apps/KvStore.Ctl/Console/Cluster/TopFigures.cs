using System.Net;
using System.Text.Json.Nodes;

namespace KvStore.Ctl;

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
                    "The server has no such figures: it is etcd or a gRPC proxy. The Keys page counts the keys of each prefix.",
            };
        }
        catch (CtlException refused)
        {
            // Strip the flag's dashes, because the page has fields instead of flags.
            throw new ConsoleException(HttpStatusCode.BadRequest, refused.Message.TrimStart('-'));
        }
    }
}
