namespace KvStore.Server;

/// <summary>
/// The member cannot start, for example because a port is in use. The message is the one line that the operator sees.
/// </summary>
internal sealed class StartException(string message, Exception? inner = null) : Exception(message, inner);
