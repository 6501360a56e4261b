namespace KvStore.Benchmarks;

/// <summary>What one member's volume wrote for the puts of a step.</summary>
/// <param name="Puts">The acknowledged puts, also those whose answer came after the load.</param>
/// <param name="Seconds">The length of the load.</param>
/// <param name="LoadBytes">The bytes written under the load.</param>
/// <param name="BacklogBytes">The bytes written after the load, until the member was at rest.</param>
/// <param name="Volume">The volume.</param>
internal sealed record DiskWrites(long Puts, int Seconds, long LoadBytes, long BacklogBytes, VolumeModel Volume)
{
    /// <summary>The bytes written for each byte of a value.</summary>
    public double Amplification => (double)(LoadBytes + BacklogBytes) / (Puts * DiskOptions.ValueBytes);

    /// <summary>
    /// A rate if the load also had to wait while the volume wrote the backlog. A server cannot raise this rate by
    /// postponing its merges.
    /// </summary>
    public double WithBacklog(double perSecond) =>
        perSecond * Seconds / (Seconds + (BacklogBytes / 1e6 / Volume.MegabytesPerSecond));
}
