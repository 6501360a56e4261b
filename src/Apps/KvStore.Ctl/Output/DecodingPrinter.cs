using System.Text.Json.Nodes;
using System.Text.Unicode;
using Google.Protobuf;
using KvStore.Decoding;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// `get` and `watch` with `--decode`. JSON has a line for each key or event, so that no answer is in memory twice.
/// </summary>
internal sealed class DecodingPrinter(
    ValueDisplay display,
    Invocation call,
    bool valuesOnly = false,
    bool keysOnly = false
) : Printer(call.Output)
{
    private bool _hasPrinted;
    private bool _hasWarned;

    public static Flag<bool> ValueOnlyFlag =>
        Flag.Boolean("--print-value-only", "Only write values when using the \"simple\" output format");

    protected override string Format => "decoded";

    public static Printer ForGet(Invocation call, bool keysOnly = false)
    {
        var valuesOnly = call.Value(ValueOnlyFlag);
        if (ValueDisplay.Of(call.Line, call) is { } display)
            return new DecodingPrinter(display, call, valuesOnly, keysOnly);
        if (valuesOnly)
        {
            if (call.Printer is not SimplePrinter simple)
                throw CtlException.BadArguments("print-value-only is only for `--write-out=simple`");
            simple.ValuesOnly = true;
        }

        return call.Printer;
    }

    public override void Get(RangeResponse answer)
    {
        foreach (var pair in answer.Kvs)
        {
            if (valuesOnly)
                Value(display.Decode(pair.Key, pair.Value));
            else if (display.IsJson)
                ValueDisplay.WriteJson(Output, Json(pair, hasValue: !keysOnly));
            else
                Pair(pair);
        }
    }

    public override void Watch(WatchResponse answer)
    {
        foreach (var change in answer.Events)
        {
            var isPut = change.Type == Event.Types.EventType.Put;
            if (display.IsJson)
            {
                var json = Json(change.Kv, hasValue: isPut);
                json.Insert(0, "action", isPut ? "PUT" : "DELETE");
                if (change.PrevKv is not null)
                    json["prev_kv"] = Json(change.PrevKv, hasValue: true);
                ValueDisplay.WriteJson(Output, json);
                continue;
            }

            Line(isPut ? "PUT" : "DELETE");
            if (change.PrevKv is not null)
                Pair(change.PrevKv);
            Pair(change.Kv);
        }
    }

    /// <summary>Prints a value as one document of a stream that kubectl and jq can read.</summary>
    private void Value(DecodedValue value)
    {
        // Warn, because in a pipe or file nobody sees the placeholders before they are applied.
        if (value.SecretsHidden && !_hasWarned)
        {
            call.Errors.Write(
                "Warning: the output has placeholders for the data of Secrets; --show-secrets prints the data\n"
            );
            _hasWarned = true;
        }

        if (display.IsJson)
            Output.Write(GoText.Of(value.ToJson() ?? (value.ToJsonNode()?.ToJsonString() ?? "null") + "\n"));
        else
            Output.Write((_hasPrinted ? "---\n" : "") + ValueDisplay.Text(value));
        _hasPrinted = true;
    }

    private void Pair(KeyValue pair)
    {
        Line(Name(pair.Key));
        Output.Write(ValueDisplay.Text(display.Decode(pair.Key, pair.Value)));
    }

    private static string Name(ByteString key) =>
        Utf8.IsValid(key.Span) ? GoText.Of(TerminalText.Line(key.ToStringUtf8())) : GoText.Quote(GoText.OfBytes(key));

    private JsonObject Json(KeyValue pair, bool hasValue)
    {
        var json = new JsonObject();
        ValueDisplay.AddKey(json, pair.Key);
        json["create_revision"] = pair.CreateRevision;
        json["mod_revision"] = pair.ModRevision;
        json["version"] = pair.Version;
        if (pair.Lease != 0)
            json["lease"] = pair.Lease;
        if (hasValue)
            ValueDisplay.AddValue(json, display.Decode(pair.Key, pair.Value));
        return json;
    }
}
