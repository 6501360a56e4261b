using Google.Protobuf;

namespace KvStore.Api.Tests;

/// <summary>A request and its expected outcome for each caller, in the notation of <see cref="AccessTable"/>.</summary>
internal sealed record AccessRow(string Path, IMessage Request, string Expected, string? WithoutSpace = null);
