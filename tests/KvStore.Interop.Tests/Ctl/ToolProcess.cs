using System.Diagnostics;
using System.Text;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// One run of a command-line tool, with its output byte by byte (one char each), as binary formats need it.
/// </summary>
internal sealed record ToolProcess(int ExitCode, string Output, string Errors)
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    /// <param name="start">The tool and its arguments.</param>
    /// <param name="input">The tool's standard input. It is then closed, unless the tool is to get a signal.</param>
    /// <param name="lines">
    /// The number of output lines after which the tool gets SIGTERM, or zero for a tool that exits by itself.
    /// </param>
    public static async Task<ToolProcess> RunAsync(ProcessStartInfo start, string input, int lines)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var process = Process.Start(start)
            ?? throw new InvalidOperationException($"{start.FileName} did not start");
        using var limit = new CancellationTokenSource(_limit);
        try
        {
            await WriteAsync(process, input, ends: lines == 0).ConfigureAwait(false);
            var seen = 0;
            var output = ReadAsync(process.StandardOutput.BaseStream, bytes =>
                SignalAtLast(process, bytes, ref seen, lines)
            );
            var errors = ReadAsync(process.StandardError.BaseStream, _ => { });
            await process.WaitForExitAsync(limit.Token).ConfigureAwait(false);
            var ended = new ToolProcess(
                process.ExitCode,
                await output.ConfigureAwait(false),
                await errors.ConfigureAwait(false)
            );
            // A tool that gets SIGTERM after a given number of output lines must not print more lines than that.
            // Whether extra lines appear before the signal depends on timing, so the comparison would be flaky.
            (lines == 0 || seen <= lines)
                .Should()
                .BeTrue($"'{string.Join(' ', start.ArgumentList)}' prints {seen} lines, not {lines}");
            return ended;
        }
        catch (OperationCanceledException)
        {
            // Report the timeout as a difference in the output, so that the rest of the script still runs.
            return new ToolProcess(-1, "", $"did not end within {_limit}\n");
        }
        finally
        {
            if (!process.HasExited)
                process.Kill();
        }
    }

    private static async Task WriteAsync(Process process, string input, bool ends)
    {
        try
        {
            await process.StandardInput.WriteAsync(input).ConfigureAwait(false);
            await process.StandardInput.FlushAsync().ConfigureAwait(false);
            if (ends)
                process.StandardInput.Close();
        }
        catch (IOException)
        {
            // A tool that refuses its arguments ends before it reads.
        }
    }

    private static void SignalAtLast(Process process, ReadOnlySpan<byte> bytes, ref int seen, int lines)
    {
        var before = seen;
        seen += bytes.Count((byte)'\n');
        if (before < lines && seen >= lines)
            ChildProcess.Signal(process.Id, ChildProcess.SignalTerminate);
    }

    private static async Task<string> ReadAsync(Stream stream, BytesRead onRead)
    {
        var text = new StringBuilder();
        var buffer = new byte[4096];
        while (await stream.ReadAsync(buffer).ConfigureAwait(false) is > 0 and var read)
        {
            text.Append(Encoding.Latin1.GetString(buffer, 0, read));
            onRead(buffer.AsSpan(0, read));
        }

        return text.ToString();
    }

    private delegate void BytesRead(ReadOnlySpan<byte> bytes);
}
