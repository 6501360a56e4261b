namespace KvStore.Node;

/// <summary>A member's store as the <see cref="StoreScrub"/> sees it, whether or not the member runs with it.</summary>
internal interface IScrubbedStore
{
    string Path { get; }

    long FileBytes { get; }

    /// <inheritdoc cref="Platform.IOrderedStore.Scrub"/>
    byte[]? Scrub(byte[] position, long bytesMax);
}
