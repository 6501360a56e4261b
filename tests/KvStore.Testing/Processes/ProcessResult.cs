namespace KvStore.Testing;

/// <summary>The exit code and output of a finished program.</summary>
public sealed record ProcessResult(int ExitCode, string Output, string Errors);
