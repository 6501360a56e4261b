using System.Runtime.CompilerServices;

[assembly: InternalsVisibleTo("KvStore.Grpc.Tests")]

// The gateway connects to members as a client does. That is of no use to the users of this package.
[assembly: InternalsVisibleTo("KvStore.Proxy")]
