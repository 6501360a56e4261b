using Google.Protobuf;

namespace KvStore.Api.Tests;

/// <summary>
/// A raw response: the messages with their prefixes, and the headers that end the call. A missing header is null.
/// </summary>
internal sealed record PlainAnswer(int HttpStatus, byte[] Messages, string? Status, string? Message)
{
    /// <summary>Asserts that the call succeeded, and parses its only message.</summary>
    public T Read<T>()
        where T : IMessage<T>, new()
    {
        (Status, Message).Should().Be(("0", ""));
        Messages[0].Should().Be(0);
        return new MessageParser<T>(() => new T()).ParseFrom(Messages.AsSpan(5));
    }
}
