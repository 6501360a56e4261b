using System.Globalization;

namespace KvStore.Benchmarks;

/// <summary>Reads a command line of options: a name, and then its value if it has one.</summary>
internal sealed class OptionWords(IEnumerable<string> arguments)
{
    private readonly Queue<string> _words = new(arguments);
    private string? _name;

    /// <summary>Null at the end of the line.</summary>
    public string? NextName() => _words.TryDequeue(out _name) ? _name : null;

    public string Text() =>
        _words.TryDequeue(out var text) ? text : throw new ArgumentException($"{_name} needs a value");

    public int Number(int min, int max)
    {
        var text = Text();
        return int.TryParse(text, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
            ? number
            : throw new ArgumentException($"{_name} needs a whole number from {min} to {max}, not '{text}'");
    }

    public string OneOf(params string[] choices)
    {
        var text = Text();
        return choices.Contains(text)
            ? text
            : throw new ArgumentException($"{_name} needs {string.Join(" or ", choices)}, not '{text}'");
    }

    public ArgumentException Unknown(string usage) => new($"unknown argument {_name}; known: {usage}");
}
