namespace KvStore.Simulation;

/// <summary>The target of a directory entry: a file's content or a directory.</summary>
internal abstract class DiskNode;
