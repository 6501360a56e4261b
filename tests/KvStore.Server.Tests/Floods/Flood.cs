namespace KvStore.Server.Tests;

/// <summary>The traffic of a hostile connection.</summary>
/// <param name="Frames">How many times each client sends a frame or a group of frames, across reconnects.</param>
/// <param name="MicrosPerFrameMax">
/// The most processor time that the server may use per frame. It is several times the measured value.
/// </param>
/// <param name="Say">Returns the bytes of the nth send after the connection's preface.</param>
/// <param name="Fills">
/// Whether the member keeps memory after the flood, so that other floods cannot share that member.
/// </param>
internal sealed record Flood(int Frames, double MicrosPerFrameMax, Func<int, byte[]> Say, bool Fills = false)
{
    /// <summary>A flood that repeats one frame.</summary>
    public static Flood Of(int frames, double microsPerFrameMax, byte[] frame) =>
        new(frames, microsPerFrameMax, _ => frame);

    /// <summary>A flood that sends one opening frame, and then repeats another frame.</summary>
    public static Flood Of(int frames, double microsPerFrameMax, byte[] first, byte[] then) =>
        new(frames, microsPerFrameMax, turn => turn == 0 ? first : then);
}
