using System.Runtime.CompilerServices;

[assembly: InternalsVisibleTo("KvStore.Grpc.Tests")]

// The gateway dials members, and a member its collector, with internals that users of this package do not need.
[assembly: InternalsVisibleTo("KvStore.Proxy")]
[assembly: InternalsVisibleTo("kvstore")]

// These share the table of failures, which is no part of the package's API.
[assembly: InternalsVisibleTo("KvStore.Client")]
[assembly: InternalsVisibleTo("KvStore.Client.Extensions")]
[assembly: InternalsVisibleTo("KvStore.Load")]
[assembly: InternalsVisibleTo("kvctl")]
