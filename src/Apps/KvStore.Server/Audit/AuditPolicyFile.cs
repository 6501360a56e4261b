using System.Text;
using KvStore.Api;
using YamlDotNet.Core;

namespace KvStore.Server;

/// <summary>
/// Reads --audit-policy-file. Anything unclear is an error, because nobody would notice that reads are missing from the
/// trail.
/// </summary>
internal sealed class AuditPolicyFile(string path)
{
    /// <summary>Limited because each read is compared with every prefix.</summary>
    private const int PrefixesMax = 1000;

    private const string Expected = "expected a list of prefixes, such as \"reads: [/secrets/]\"";

    /// <exception cref="ConfigurationException">The file cannot be read, or its meaning is not clear.</exception>
    public static AuditPolicy Read(string path) => new AuditPolicyFile(path).Read();

    private AuditPolicy Read()
    {
        var root = Load();
        var prefixes = new List<byte[]>();
        foreach (var (key, value) in root?.Entries ?? throw Refusal(root?.Line ?? 1, Expected))
        {
            if (!"reads".Equals(key.Text, StringComparison.OrdinalIgnoreCase))
                throw Refusal(key.Line, $"unknown key {key.Text}; the only key is reads");
            prefixes.AddRange((value.Items ?? throw Refusal(key.Line, Expected)).Select(Prefix));
            if (prefixes.Count > PrefixesMax)
                throw Refusal(
                    key.Line,
                    FormattableString.Invariant($"more than {PrefixesMax} prefixes; use fewer and shorter ones")
                );
        }

        return new AuditPolicy(prefixes);
    }

    private ConfigNode? Load()
    {
        var text = ReadText();
        // The parser would stop at a zero byte without an error.
        if (text.IndexOf('\0', StringComparison.Ordinal) is >= 0 and var zero)
            throw Refusal(
                text.AsSpan(0, zero).Count('\n') + 1,
                "a zero byte: the file is damaged, or is not text in UTF-8"
            );
        try
        {
            return ConfigNodeReader.Read(text);
        }
        catch (YamlException malformed)
        {
            var line = Math.Max(malformed.Start.Line, 1);
            var (errorLine, advice) = YamlAdvice.Find(text, line) ?? (line, malformed.Message.ReplaceLineEndings(" "));
            throw Refusal(errorLine, advice);
        }
    }

    private string ReadText()
    {
        try
        {
            return ConfigFileText.Read(path, "--audit-policy-file");
        }
        catch (ConfigurationException unreadable) when (!unreadable.NamesFileFlag)
        {
            throw new ConfigurationException($"--audit-policy-file: {unreadable.Message}");
        }
    }

    private byte[] Prefix(ConfigNode item)
    {
        if (item is not { IsNull: false, Text: { } text })
            throw Refusal(item.Line, "expected a prefix; write \"\" for all keys");
        if (OddCharacters.Describe(text) is { } odd)
            throw Refusal(item.Line, odd);
        // YAML joins a wrongly indented item to the one before it, with a space.
        if (item.IsPlain && text.AsSpan().IndexOfAny("*,; ") is >= 0 and var at)
            throw Refusal(
                item.Line,
                $"{text} contains '{text[at]}'; write one prefix per item without wildcards, or use quotation marks if the keys contain it"
            );
        return Encoding.UTF8.GetBytes(text);
    }

    private ConfigurationException Refusal(long line, string reason) =>
        new(FormattableString.Invariant($"--audit-policy-file: {path}: line {line}: {reason}"));
}
