using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal delegate Task<RangeResponse> KeyReader(RangeRequest request, CancellationToken cancellation);
