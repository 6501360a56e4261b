using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Primitives;
using KeyValue = KvStore.Protocol.Mvcc.KeyValue;

namespace KvStore.Node.Tests;

/// <summary>
/// One change in the model store. <c>replaced</c> is the key's version just before this change. <c>before</c>, used for
/// prev_kv, is its version before the whole revision; a key created in that revision has no prev_kv.
/// </summary>
internal sealed class ModelItem
{
    public ModelItem(ItemRevision revision, string key, string? value, ModelItem? replaced, ModelItem? before)
    {
        Revision = revision;
        Key = key;
        IsDelete = value is null;
        var message = new KeyValue { Key = ByteString.CopyFromUtf8(key), ModRevision = revision.Main.Value };
        if (value is not null)
        {
            message.Value = ByteString.CopyFromUtf8(value);
            message.CreateRevision = replaced is null ? revision.Main.Value : replaced.Message.CreateRevision;
            message.Version = replaced is null ? 1 : replaced.Message.Version + 1;
        }

        Previous = message.CreateRevision == revision.Main.Value ? null : before;
        Message = message;
        KeyValue = message.ToByteArray();
    }

    public ItemRevision Revision { get; }

    public string Key { get; }

    public bool IsDelete { get; }

    public ModelItem? Previous { get; }

    public KeyValue Message { get; }

    public byte[] KeyValue { get; }

    public PairAddress Address => new(Revision, KeyValue.Length);

    public KeyEvent ToEvent(bool withPrevious) =>
        new(
            IsDelete ? KeyEventType.Delete : KeyEventType.Put,
            Revision,
            System.Text.Encoding.UTF8.GetBytes(Key),
            KeyValue,
            withPrevious ? Previous?.Address : null
        );
}
