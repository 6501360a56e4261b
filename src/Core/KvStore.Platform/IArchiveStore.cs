namespace KvStore.Platform;

/// <summary>
/// The place of an archive: named objects that never change, in a directory or a bucket. Names use '/'. Any thread.
/// </summary>
/// <remarks>
/// What may fail. Every call may wait for long, and every failure is a <see cref="StorageException"/>. A call that has
/// failed may have had its effect, or have it at any later time. An object is never seen in part, and is listed as soon
/// as it is created.
/// </remarks>
public interface IArchiveStore
{
    /// <summary>Creates a durable object. False if the name is taken; that object then stays as it is.</summary>
    bool TryCreate(string name, ReadOnlyMemory<byte> content);

    /// <summary>Null if the object does not exist.</summary>
    byte[]? Read(string name);

    /// <summary>
    /// Announces a later <see cref="Read"/>, so that a store far away can fetch several objects at once.
    /// </summary>
    void Expect(string name) { }

    /// <summary>Like <see cref="Read"/> for each. A store far away may fetch them at once.</summary>
    IReadOnlyList<byte[]?> ReadAll(List<string> names) => names.ConvertAll(Read);

    /// <summary>
    /// The objects in a folder whose whole names are greater than <paramref name="after"/>, in ordinal order.
    /// </summary>
    IReadOnlyList<ListedObject> List(string folder, string after);

    /// <summary>The names of the folders at the top.</summary>
    IReadOnlyList<string> ListFolders();

    /// <summary>
    /// Does nothing if the object does not exist. <see cref="StorageFailure.PermissionDenied"/>: the store keeps it on
    /// purpose.
    /// </summary>
    void Delete(string name);

    /// <summary>Like <see cref="Delete"/> for each, in any order. After a failure, any of them may be gone.</summary>
    void DeleteAll(List<string> names) => names.ForEach(Delete);
}

/// <summary>An object's name, with its folder, and its size.</summary>
public readonly record struct ListedObject(string Name, long Bytes);
