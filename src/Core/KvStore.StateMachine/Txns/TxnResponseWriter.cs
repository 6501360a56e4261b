using KvStore.Primitives;

namespace KvStore.StateMachine;

internal static class TxnResponseWriter
{
    private const int SucceededField = 2;
    private const int ResponsesField = 3;
    private const int HeaderField = 1;
    private const int HeaderRevisionField = 3;

    public static void WriteSucceeded(ByteWriter body, bool succeeded) =>
        body.WriteBoolField(SucceededField, succeeded);

    /// <summary>Starts a <c>ResponseOp</c> and the response in it. <see cref="End"/> ends both.</summary>
    public static (int Op, int Response) Begin(ByteWriter body, OpKind kind)
    {
        var op = LengthPrefix.Begin(body, ResponsesField);
        return (op, LengthPrefix.Begin(body, (int)kind));
    }

    public static void End(ByteWriter body, (int Op, int Response) starts)
    {
        LengthPrefix.End(body, starts.Response);
        LengthPrefix.End(body, starts.Op);
    }

    /// <summary>Writes the header of one operation's response, which has only the revision.</summary>
    public static void WriteHeader(ByteWriter body, Revision revision)
    {
        var start = LengthPrefix.Begin(body, HeaderField);
        body.WriteInt64Field(HeaderRevisionField, revision.Value);
        LengthPrefix.End(body, start);
    }

    /// <summary>Writes the header of a nested transaction's response, which is present but empty.</summary>
    public static void WriteEmptyHeader(ByteWriter body) => body.WriteMessageField(HeaderField, default);
}
