using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Ends the program with an exit code and the line `Error: text` on standard error. An empty text means no line.
/// </summary>
internal sealed class CtlException : Exception
{
    public CtlException(ExitCode code, string text)
        : base(text) => Code = code;

    public ExitCode Code { get; }

    /// <summary>A line of advice after the error. A script that calls one of etcd's commands does not get it.</summary>
    public string? Hint { get; init; }

    /// <summary>The command that was called wrongly, or null. The error comes with its help, or points to it.</summary>
    public Command? UsageOf { get; init; }

    /// <summary>What cobra prints in place of the help of <see cref="UsageOf"/>, or null.</summary>
    public string? ShortUsage { get; init; }

    public static CtlException Failure(string text) => new(ExitCode.Error, text);

    public static CtlException BadArguments(string text) => new(ExitCode.BadArguments, text);

    public static CtlException Conflict(params string[] flags) =>
        BadArguments($"{string.Join(" and ", flags)} cannot be set at the same time, choose one");
}

/// <summary>etcdctl's exit codes (etcd, pkg/cobrautl).</summary>
internal enum ExitCode
{
    Success = 0,
    Error = 1,
    BadConnection = 2,
    InvalidInput = 3,
    BadFeature = 4,
    Interrupted = 5,
    Io = 6,
    BadArguments = 128,

    /// <summary>A signal ended the program that `lock` ran. Go reports this as the code -1.</summary>
    ProgramKilled = 255,
}

/// <summary>Formats errors as etcd's Go client does: etcd's own texts alone, any other status with its code.</summary>
internal static class ErrorText
{
    public static string Of(GrpcException failure)
    {
        // If a write's outcome is unknown, the client wraps the error in one with the code Unavailable. Unwrap it,
        // because etcdctl shows the server's own code.
        if (
            failure is { Code: StatusCode.Unavailable, InnerException: GrpcException original }
            && original.Status.Message == failure.Status.Message
        )
            failure = original;
        if (failure.Code == StatusCode.DeadlineExceeded)
            return "context deadline exceeded";
        if (failure.Code == StatusCode.Canceled && !IsEtcds(failure))
            return "context canceled";
        return IsEtcds(failure)
            ? GoText.Of(failure.Status.Message)
            : GoText.Of($"rpc error: code = {failure.Code} desc = {failure.Status.Message}");
    }

    /// <summary>
    /// The cause of a timeout, as a line of JSON like those of etcd's client. Null if the cause is not known.
    /// </summary>
    public static string? CauseOf(GrpcException failure)
    {
        if (failure.Code != StatusCode.DeadlineExceeded)
            return null;
        var text = failure switch
        {
            { InnerException: GrpcException { Code: not StatusCode.DeadlineExceeded } cause } => cause.Message,
            // A member has taken the call or its log-in, and has not answered, as one without a leader does.
            { NeverSent: false, Endpoint: not null, Detail: { } detail } => detail,
            _ => (failure.InnerException as GrpcException)?.Message,
        };
        if (text is null)
            return null;
        var error = JsonEncodedText.Encode(text, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        return GoText.Of(
            $"{{\"level\":\"warn\",\"logger\":\"kvctl\",\"msg\":\"the last attempt failed\",\"error\":\"{error}\"}}"
        );
    }

    private static bool IsEtcds(GrpcException failure) =>
        failure.Status.Message.StartsWith("etcdserver: ", StringComparison.Ordinal);
}

/// <summary>Formats file errors as Go's os package does.</summary>
internal static class OsErrorText
{
    /// <param name="act">The failed operation: `open`, `stat`, `rename`.</param>
    /// <param name="path">The file, in GoText form.</param>
    /// <param name="failed">.NET's exception.</param>
    public static string Of(string act, string path, Exception failed)
    {
        var reason = failed switch
        {
            FileNotFoundException or DirectoryNotFoundException => "no such file or directory",
            UnauthorizedAccessException when Directory.Exists(GoText.ToShown(path)) => "is a directory",
            UnauthorizedAccessException => "permission denied",
            _ => GoText.Of(failed.Message),
        };
        return $"{act} {path}: {reason}";
    }
}
