namespace KvStore.Testing;

/// <summary>A script is invalid, or its output differs from its transcript.</summary>
public sealed class ScriptException : Exception
{
    public ScriptException() { }

    public ScriptException(string message)
        : base(message) { }

    public ScriptException(string message, Exception inner)
        : base(message, inner) { }
}
