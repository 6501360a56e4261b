using System.Runtime.CompilerServices;

[assembly: InternalsVisibleTo("KvStore.Grpc.Tests")]

// The gateway dials members with internals that users of this package do not need.
[assembly: InternalsVisibleTo("KvStore.Proxy")]
