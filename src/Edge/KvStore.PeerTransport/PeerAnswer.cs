using System.Globalization;
using KvStore.Grpc;
using KvStore.Platform;

namespace KvStore.PeerTransport;

/// <summary>
/// A member's answer to a peer that connects. Programs act on <paramref name="Refusal"/>, and the text of
/// <paramref name="Status"/> is for the logs.
/// </summary>
public readonly record struct PeerAnswer(PeerRefusal Refusal, GrpcStatus Status)
{
    public static readonly PeerAnswer Accepted = new(PeerRefusal.None, GrpcStatus.OK);

    public static readonly PeerAnswer Removed = new(
        PeerRefusal.Removed,
        new GrpcStatus(StatusCode.PermissionDenied, RefusalTexts.Removed)
    );

    /// <summary>What the refusing member tells the peer's <see cref="IPeerGate"/> about itself, or null.</summary>
    public string? Introduction { get; init; }

    public bool IsOK => Status.IsOK;

    /// <summary>True if the answer comes from another process than the member that was dialled.</summary>
    internal bool IsFromWrongPeer => Refusal is PeerRefusal.OtherCluster or PeerRefusal.OtherMember;

    public static PeerAnswer Refuse(PeerRefusal refusal, string text) =>
        new(refusal, new GrpcStatus(StatusCode.FailedPrecondition, text));

    /// <summary>A failure that says nothing about the peer's cluster or data.</summary>
    public static PeerAnswer Fail(StatusCode code, string text) => new(PeerRefusal.Other, new GrpcStatus(code, text));

    /// <summary>Reads the answer to a stream or a probe that was not accepted.</summary>
    public static PeerAnswer Of(GrpcException failure)
    {
        var code = failure.Trailers[PeerHandshake.RefusalHeader];
        var isKnown =
            int.TryParse(code, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            && number != (int)PeerRefusal.None
            && Enum.IsDefined((PeerRefusal)number);
        return new PeerAnswer(isKnown ? (PeerRefusal)number : PeerRefusal.Other, failure.Status)
        {
            Introduction = failure.Trailers[PeerHandshake.IntroductionHeader],
        };
    }

    /// <summary>
    /// Interprets the status that ended an accepted stream. PermissionDenied here means that the caller was removed
    /// from its cluster: a member that had split off from that cluster would not have accepted the stream.
    /// </summary>
    internal static PeerAnswer OfEnd(GrpcStatus end) =>
        new(end.Code == StatusCode.PermissionDenied ? PeerRefusal.Removed : PeerRefusal.Other, end);
}
