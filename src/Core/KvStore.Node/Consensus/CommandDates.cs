using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Adds a timestamp for the archive (the continuous backup) to the commands that a leader logs. The time of applying
/// would be wrong, because a member that was down may apply an entry much later. The timestamp never affects how a
/// command is applied.
/// </summary>
/// <param name="archive">Null if there is no archive; commands then get no timestamp.</param>
internal sealed class CommandDates(IChangeObserver? archive)
{
    public ReadOnlyMemory<byte> Dated(ReadOnlyMemory<byte> command)
    {
        if (archive is null)
            return command;
        var micros = (ulong)archive.NowMicros;
        var length = command.Length + 1 + Wire.VarintSize(micros);
        var dated = length < 1024 ? new byte[length] : LargeArrays.Allocate(length);
        command.Span.CopyTo(dated);
        dated[command.Length] = (CommandFields.MicrosField << 3) | (int)Wire.WireType.Varint;
        Wire.WriteVarint(dated.AsSpan(command.Length + 1), micros);
        return dated;
    }
}
