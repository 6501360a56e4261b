namespace KvStore.Interop.Tests;

/// <summary>A gateway's response: the status, the headers that are compared, and the raw body.</summary>
internal sealed record GatewayAnswer(int Status, string Head, string Body);
