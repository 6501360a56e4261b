using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>The call that holds a part of a <see cref="SharedBudget"/>.</summary>
/// <param name="GiveUp">Ends the call. Must be quick, and may be called more than once.</param>
/// <param name="Connection">
/// Calls with the same value share one quota. Null: the call never skips the queue, and is evicted only if it stalls.
/// </param>
internal readonly record struct Holder(Action GiveUp, string? Connection)
{
    public static Holder Of(HttpContext http) => new(new UnreadAnswer(http).GiveUp, http.Connection.Id);
}
