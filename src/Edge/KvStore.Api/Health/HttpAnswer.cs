namespace KvStore.Api;

/// <summary>The answer of a plain HTTP endpoint.</summary>
public readonly record struct HttpAnswer(int StatusCode, string ContentType, string Body);
