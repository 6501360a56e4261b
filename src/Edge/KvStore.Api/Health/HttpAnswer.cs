namespace KvStore.Api;

public readonly record struct HttpAnswer(int StatusCode, string ContentType, string Body);
