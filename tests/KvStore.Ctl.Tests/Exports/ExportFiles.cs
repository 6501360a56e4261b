using System.Text;
using Google.Protobuf;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl.Tests;

/// <summary>Makes and reads the files of an export, without a cluster.</summary>
internal static class ExportFiles
{
    public const string Last = "{\"end\":true}\n";

    /// <summary>Pieces of text that editors, shells and JSON libraries are known to alter.</summary>
    private static readonly string[] _pieces =
        "a| |/|\"|\\|\\u0041|\n|\r\n|\r|\t|é|e\u0301|日本|😀|\u2028|\ufeff|\u0085|\ufffd|{\"end\":true}".Split('|');

    public static string First(string prefix) =>
        $"{{\"format\":\"kvctl-export\",\"version\":1,\"prefix\":\"{prefix}\"}}\n";

    /// <summary>Builds the text of an export file from "key=value" strings, with the prefix before each key.</summary>
    public static string Of(string prefix, params IEnumerable<string> pairs) =>
        First(prefix)
        + string.Concat(
            pairs
                .Select(static pair => pair.Split('='))
                .Select(pair => $"{{\"key\":\"{prefix}{pair[0]}\",\"value\":\"{pair[1]}\"}}\n")
        )
        + Last;

    public static byte[] Write(ByteString prefix, IEnumerable<KeyRecord> records)
    {
        using var output = new StringWriter();
        var writer = new ExportWriter(output, prefix);
        foreach (var record in records)
            writer.Add(record.Pair, record.TtlSeconds);
        writer.End();
        return Encoding.Latin1.GetBytes(output.ToString());
    }

    /// <summary>Parses an export file, and returns its key records without their line numbers.</summary>
    public static List<KeyRecord> Read(byte[] file)
    {
        var records = new List<KeyRecord>();
        new ExportReader(new JsonTokens(new MemoryStream(file), "file", InputLimit.BytesMin)).Read(record =>
            records.Add(record with { Line = 0 })
        );
        return records;
    }

    public static KeyRecord Record(string key, string value, long lease = 0, long ttl = 0)
    {
        var pair = new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key),
            Value = ByteString.CopyFromUtf8(value),
            Lease = lease,
        };
        return new KeyRecord(pair) { TtlSeconds = ttl };
    }

    /// <summary>
    /// Returns random UTF-8 text, random bytes, or text with one random byte that may make it invalid. The result may
    /// be empty.
    /// </summary>
    public static ByteString RandomBytes(Random random)
    {
        var length = random.Next(50) == 0 ? random.Next(20_000) : random.Next(8);
        var bytes = Encoding.UTF8.GetBytes(string.Concat(random.GetItems(_pieces, length)));
        var kind = random.Next(4);
        if (kind == 0)
            random.NextBytes(bytes);
        else if (kind == 1 && length > 0)
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
        return ByteString.CopyFrom(bytes);
    }
}
