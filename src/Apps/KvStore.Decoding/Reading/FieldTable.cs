using System.Globalization;

namespace KvStore.Decoding;

/// <summary>
/// The names, numbers and types of the fields of Kubernetes' messages. The head of <c>kubernetes-fields.txt</c>
/// describes its form. A command needs few of the messages, so each line is parsed at its first use. Any thread may use
/// the table.
/// </summary>
internal static class FieldTable
{
    private static readonly Dictionary<string, Lazy<MessageField[]>> _messages = Load();

    /// <summary>
    /// A message's fields, or null if it is unknown. Names are as in <see cref="MessageField.Type"/>, such as
    /// <c>apps/v1.Deployment</c>.
    /// </summary>
    public static MessageField[]? Find(string message) => _messages.GetValueOrDefault(message)?.Value;

    private static Dictionary<string, Lazy<MessageField[]>> Load() =>
        Lines("kubernetes-fields.txt")
            .Concat(Lines("kubernetes-retired-fields.txt"))
            .GroupBy(line => $"{line.Section}.{line.Message}", StringComparer.Ordinal)
            .ToDictionary(
                lines => lines.Key,
                lines => new Lazy<MessageField[]>(() => [.. lines.SelectMany(Parse)]),
                StringComparer.Ordinal
            );

    private static IEnumerable<Line> Lines(string resource)
    {
        using var reader = new StreamReader(typeof(FieldTable).Assembly.GetManifestResourceStream(resource)!);
        var section = "";
        while (reader.ReadLine() is { } line)
        {
            if (line is ['[', .. var name, ']'])
            {
                section = name;
            }
            else if (line is not ([] or ['#', ..]))
            {
                var words = line.Split(' ', 2);
                yield return new Line(section, words[0], words is [_, var fields] ? fields : "");
            }
        }
    }

    private static IEnumerable<MessageField> Parse(Line line) =>
        line.Fields.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(word => Parse(word, line.Section));

    private static MessageField Parse(string word, string section)
    {
        var parts = word.Split(':');
        var type = parts[2].TrimStart('*', '[', ']', '{', '}').TrimEnd('?', '!');
        return new MessageField(
            int.Parse(parts[0], CultureInfo.InvariantCulture),
            parts[1],
            char.IsUpper(type[0]) ? $"{section}.{type}" : type,
            parts[2][0] switch
            {
                '*' => FieldShape.Pointer,
                '[' => FieldShape.List,
                '{' => FieldShape.Map,
                _ => FieldShape.Plain,
            },
            IsOmittedIfEmpty: word[^1] is '?' or '!',
            IsOmittedIfZero: word[^1] == '!'
        );
    }

    private sealed record Line(string Section, string Message, string Fields);
}

internal enum FieldShape
{
    Plain,
    Pointer,
    List,
    Map,
}

/// <summary>
/// A field of a Kubernetes message. If it has no name, it is inline: JSON puts its fields into the enclosing object.
/// </summary>
internal sealed record MessageField(
    int Number,
    string Name,
    string Type,
    FieldShape Shape,
    bool IsOmittedIfEmpty,
    bool IsOmittedIfZero
);
