using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>A <c>kvstore.command.Command</c>, read without copying.</summary>
public readonly ref struct CommandFields
{
    public const int MicrosField = 3;

    private const int RequestIdField = 1;
    private const int CallerField = 2;

    public RequestId Request { get; init; }

    /// <summary>The encoded <c>Caller</c>; empty if the request needs none.</summary>
    public ReadOnlySpan<byte> Caller { get; init; }

    /// <summary>
    /// When the leader appended the command, in microseconds since 1970; zero if unknown. Applying never depends on it.
    /// </summary>
    public long Micros { get; init; }

    /// <summary>The field number of the operation. A number that this version does not know is kept.</summary>
    public CommandKind Kind { get; init; }

    /// <summary>The encoded request.</summary>
    public ReadOnlySpan<byte> Operation { get; init; }

    /// <summary>True if this release can apply a command of this kind.</summary>
    public bool IsKnown => Enum.IsDefined(Kind) && Kind != CommandKind.None;

    public static bool TryRead(ReadOnlySpan<byte> encoded, out CommandFields command)
    {
        ulong request = 0,
            micros = 0;
        ReadOnlySpan<byte> caller = default,
            operation = default;
        var kind = CommandKind.None;
        command = default;
        while (!encoded.IsEmpty)
        {
            if (!Wire.TryReadField(ref encoded, out var field, out var type, out var number, out var bytes))
                return false;
            switch (field)
            {
                case RequestIdField when type == Wire.WireType.Varint:
                    request = number;
                    break;
                case CallerField when type == Wire.WireType.LengthDelimited:
                    caller = bytes;
                    break;
                case MicrosField when type == Wire.WireType.Varint:
                    micros = number;
                    break;
                case >= (int)CommandKind.Put when type == Wire.WireType.LengthDelimited:
                    kind = (CommandKind)field;
                    operation = bytes;
                    break;
                default:
                    break;
            }
        }

        command = new CommandFields
        {
            Request = new RequestId(request),
            Caller = caller,
            Micros = (long)micros,
            Kind = kind,
            Operation = operation,
        };
        return true;
    }
}

/// <summary>The kind of a command. The numbers are the field numbers of <c>kvstore.command.Command</c>.</summary>
public enum CommandKind
{
    None = 0,
    Put = 10,
    DeleteRange = 11,
    Txn = 12,
    Compaction = 13,
    LeaseGrant = 14,
    LeaseRevoke = 15,
    LeaseCheckpoint = 16,
    Alarm = 17,
    MemberAttributes = 18,
    ClusterVersion = 19,
    Downgrade = 20,
    AuthEnable = 30,
    AuthDisable = 31,
    Authenticate = 32,
    UserAdd = 33,
    UserDelete = 34,
    UserChangePassword = 35,
    UserGrantRole = 36,
    UserRevokeRole = 37,
    RoleAdd = 38,
    RoleDelete = 39,
    RoleGrantPermission = 40,
    RoleRevokePermission = 41,
    LimitSet = 50,
    LimitRemove = 51,
    LimitSetWithByteRate = 52,
    SettingChange = 60,
}

/// <summary>
/// Creates the data of a log entry of kind Command. The request's bytes stay as the client sent them.
/// </summary>
public static class CommandWriter
{
    /// <param name="destination">The buffer to which the command is appended.</param>
    /// <param name="request">The id of the call that waits for the reply, or none.</param>
    /// <param name="caller">The encoded <c>kvstore.command.Caller</c>; empty while authentication is disabled.</param>
    /// <param name="kind">The kind of the request.</param>
    /// <param name="encoded">The encoded request of that kind, checked by <see cref="RequestValidator"/>.</param>
    public static void Write(
        ByteWriter destination,
        RequestId request,
        ReadOnlySpan<byte> caller,
        CommandKind kind,
        ReadOnlySpan<byte> encoded
    )
    {
        Check.That(kind != CommandKind.None, "a command has a kind");
        destination.WriteInt64Field(1, (long)request.Value);
        destination.WriteBytesField(2, caller);
        destination.WriteMessageField((int)kind, encoded);
    }

    /// <summary>The command with which the leader revokes an expired lease. No call waits for it.</summary>
    public static byte[] LeaseRevoke(LeaseId lease)
    {
        var encoded = new ByteWriter(16);
        encoded.WriteInt64Field(1, lease.Value);
        return WithoutCaller(CommandKind.LeaseRevoke, encoded);
    }

    /// <summary>The command with which the leader records leases' remaining TTLs. No call waits for it.</summary>
    public static byte[] LeaseCheckpoints(ReadOnlySpan<LeaseCheckpointDue> checkpoints)
    {
        var encoded = new ByteWriter(24 * checkpoints.Length);
        var one = new ByteWriter(24);
        foreach (var checkpoint in checkpoints)
        {
            one.Clear();
            one.WriteInt64Field(1, checkpoint.Lease.Value);
            one.WriteInt64Field(2, checkpoint.RemainingTtlSeconds);
            encoded.WriteMessageField(1, one.WrittenSpan);
        }

        return WithoutCaller(CommandKind.LeaseCheckpoint, encoded);
    }

    private static byte[] WithoutCaller(CommandKind kind, ByteWriter encoded)
    {
        var command = new ByteWriter(encoded.WrittenCount + 8);
        Write(command, RequestId.None, default, kind, encoded.WrittenSpan);
        return command.ToArray();
    }
}
