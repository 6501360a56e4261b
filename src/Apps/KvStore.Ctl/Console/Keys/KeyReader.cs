using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Makes one Range call for the console.</summary>
internal delegate Task<RangeResponse> KeyReader(RangeRequest request, CancellationToken cancellation);
