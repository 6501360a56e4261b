using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc;

namespace KvStore.Faults;

internal enum Step
{
    /// <summary>A request, recorded before it is passed to the client library.</summary>
    Asked,

    /// <summary>A response, recorded after the client library has returned it. A watch has many responses.</summary>
    Answered,
    Failed,

    /// <summary>A note on what the run did to the cluster. The checker shows notes, but does not check them.</summary>
    Note,
}

/// <summary>
/// One line of the history: <c>MICROSECONDS CALL CLIENT STEP METHOD REST</c>. The rest is a message in base64, a status
/// code with its text, or a note.
/// </summary>
internal sealed record Entry(long Micros, long Call, string Client, Step Step, Method Method)
{
    /// <summary>
    /// The name of the client that watches all keys. Its events are the reference with which all other answers must
    /// agree.
    /// </summary>
    public const string Witness = "witness";

    public IMessage? Message { get; init; }

    public StatusCode Code { get; init; }

    public string Text { get; init; } = "";

    public static Entry Parse(string line)
    {
        var words = line.Split(' ', 6);
        var entry = new Entry(
            long.Parse(words[0], CultureInfo.InvariantCulture),
            long.Parse(words[1], CultureInfo.InvariantCulture),
            words[2],
            Enum.Parse<Step>(words[3]),
            Enum.Parse<Method>(words[4])
        );
        var rest = words[5];
        return entry.Step switch
        {
            Step.Asked => entry with
            {
                Message = entry.Method.RequestParser().ParseFrom(Convert.FromBase64String(rest)),
            },
            Step.Answered => entry with
            {
                Message = entry.Method.ResponseParser().ParseFrom(Convert.FromBase64String(rest)),
            },
            Step.Failed when rest.Split(' ', 2) is [var code, var text] => entry with
            {
                Code = Enum.Parse<StatusCode>(code),
                Text = text,
            },
            _ => entry with { Text = rest },
        };
    }

    public string ToLine()
    {
        var rest = Step switch
        {
            Step.Failed => $"{Code} {Text.ReplaceLineEndings(" ")}",
            Step.Note => Text.ReplaceLineEndings(" "),
            _ => Convert.ToBase64String(Message!.ToByteArray()),
        };
        return $"{Micros} {Call} {Client} {Step} {Method} {rest}";
    }
}
