namespace KvStore.Server.Tests;

/// <summary>The traffic of a hostile connection.</summary>
/// <param name="Frames">How many turns each connection sends, across reconnects.</param>
/// <param name="MicrosPerFrameMax">
/// Processor time of the server for each, at most: some times what was measured, far from what a machine notices.
/// </param>
/// <param name="Say">The bytes of a turn, counted from the greeting of the connection.</param>
/// <param name="Fills">
/// Whether it makes the member hold memory, so that the next flood would not find it as it was.
/// </param>
internal sealed record Flood(int Frames, double MicrosPerFrameMax, Func<int, byte[]> Say, bool Fills = false)
{
    /// <summary>The same frame for ever.</summary>
    public static Flood Of(int frames, double microsPerFrameMax, byte[] frame) =>
        new(frames, microsPerFrameMax, _ => frame);

    /// <summary>One frame first, then another for ever.</summary>
    public static Flood Of(int frames, double microsPerFrameMax, byte[] first, byte[] then) =>
        new(frames, microsPerFrameMax, turn => turn == 0 ? first : then);
}
