using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace KvStore.Ctl;

/// <summary>A report as one line of JSON, in ASCII. docs/reference/tools.md#top describes the fields.</summary>
internal static class TopJson
{
    public static string Of(TopReport report)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            json.WriteStartObject();
            WriteTime(json, report.Time);
            json.WriteNumber("revision", report.Revision);
            json.WriteBoolean("truncated", report.IsTruncated);
            WriteList(json, "members", report.Members, WriteMember);
            json.WriteStartObject("total");
            WritePrefix(json, report.Total);
            json.WriteEndObject();
            WriteList(json, "prefixes", report.Prefixes, WritePrefix);
            WriteList(json, "users", report.Users, WriteLine);
            WriteList(json, "clients", report.Clients, WriteLine);
            WriteList(json, "slowest", report.Slowest, WriteCall);
            WriteList(json, "waiting", report.Waiting, WriteWaiting);
            json.WriteEndObject();
        }

        return Encoding.ASCII.GetString(bytes.WrittenSpan);
    }

    private static void WriteList<T>(
        Utf8JsonWriter json,
        string name,
        IEnumerable<T> items,
        Action<Utf8JsonWriter, T> write
    )
    {
        json.WriteStartArray(name);
        foreach (var item in items)
        {
            json.WriteStartObject();
            write(json, item);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void WriteMember(Utf8JsonWriter json, TopMember member)
    {
        json.WriteString("id", member.Id.ToString("x", CultureInfo.InvariantCulture));
        json.WriteString("name", member.Name);
        json.WriteString("endpoint", member.Endpoint);
        json.WriteBoolean("counting", member.Answer is { Counting: true });
        WriteRounded(json, "window_seconds", member.WindowSeconds);
        json.WriteString("error", member.Failure?.Message ?? "");
        json.WriteString("problem", member.Problem);
    }

    private static void WritePrefix(Utf8JsonWriter json, TopLine line)
    {
        WriteLine(json, line);
        json.WriteBoolean("is_key", line.IsKey);
        json.WriteNumber("keys", line.Keys);
        json.WriteNumber("bytes", line.Bytes);
        WriteRounded(json, "keys_per_second", line.Growth?.Keys);
        WriteRounded(json, "bytes_per_second", line.Growth?.Bytes);
    }

    private static void WriteLine(Utf8JsonWriter json, TopLine line)
    {
        json.WriteString("name", TopText.Escaped(line.Name));
        json.WriteBase64String("name_base64", line.Name.Span);
        json.WriteNumber("watchers", line.Watchers);
        Write("calls", line.Calls);
        Write("errors", line.Errors);
        Write("writes", line.Writes);
        Write("reads", line.Reads);
        Write("written_bytes", line.WrittenBytes);
        Write("read_bytes", line.ReadBytes);
        Write("new_watchers", line.NewWatchers);

        void Write(string name, TopFigure figure)
        {
            json.WriteNumber(name, figure.Count);
            WriteRounded(json, name + "_per_second", figure.PerSecond);
        }
    }

    private static void WriteCall(Utf8JsonWriter json, TopCall slow)
    {
        WriteTime(json, DateTimeOffset.FromUnixTimeMilliseconds(slow.Call.EndedUnixMillis));
        json.WriteString("member", slow.Member);
        json.WriteString("method", slow.Call.Method);
        json.WriteString("key", TopText.Escaped(slow.Call.Key));
        json.WriteBase64String("key_base64", slow.Call.Key.Span);
        json.WriteString("user", TopText.Escaped(slow.Call.User));
        json.WriteString("client", slow.Call.Client);
        json.WriteString("code", slow.Call.Code);
        WriteRounded(json, "total_ms", slow.Micros / 1e3);
        json.WriteStartObject("stages_ms");
        foreach (var (name, micros) in TopCall.StageNames.Zip(slow.StageMicros))
            WriteRounded(json, name, micros / 1e3);
        json.WriteEndObject();
    }

    private static void WriteWaiting(Utf8JsonWriter json, TopWaiting waiting)
    {
        json.WriteString("member", waiting.Member);
        json.WriteString("queue", waiting.Row.Queue);
        json.WriteString("client", waiting.Row.Client);
        json.WriteString("user", TopText.Escaped(waiting.Row.User));
        json.WriteNumber("calls", waiting.Row.Calls);
        WriteRounded(json, "longest_wait_ms", waiting.Row.LongestWaitMicros / 1e3);
    }

    private static void WriteTime(Utf8JsonWriter json, DateTimeOffset time) =>
        json.WriteString(
            "time",
            time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture)
        );

    private static void WriteRounded(Utf8JsonWriter json, string name, double? number)
    {
        if (number is { } known)
            json.WriteNumber(name, Math.Round(known, 3));
        else
            json.WriteNull(name);
    }
}
