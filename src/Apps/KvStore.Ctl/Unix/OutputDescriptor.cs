using System.Runtime.InteropServices;
using KvStore.Platform.Linux;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Ctl;

/// <summary>
/// Standard output or error. When the pipe is closed, it calls `onReaderGone` once and drops further output, because
/// .NET ignores the SIGPIPE that ends other programs. Only one writer at a time is allowed.
/// </summary>
internal sealed class OutputDescriptor : Stream
{
    public const int Output = 1;
    public const int Errors = 2;

    private readonly int _descriptor;
    private readonly Action _onReaderGone;
    private bool _isReaderGone;

    private OutputDescriptor(int descriptor, Action onReaderGone) =>
        (_descriptor, _onReaderGone) = (descriptor, onReaderGone);

    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>If the caller closed the descriptor, output is dropped, as in Go's programs.</summary>
    public static Stream Open(int descriptor, Action onReaderGone) =>
        SystemCalls.IsGiven(descriptor) ? new OutputDescriptor(descriptor, onReaderGone) : Null;

    /// <summary>
    /// Calls <paramref name="onReaderGone"/> as soon as the output pipe is closed. It does not wait for a write to
    /// fail, because with `watch key | head -1` there may be no further write.
    /// </summary>
    public static void Attend(Action onReaderGone)
    {
        if (!OperatingSystem.IsLinux() || !SystemCalls.IsGiven(Output))
            return;
        var attending = new Thread(() =>
        {
            SystemCalls.WaitUntilReaderGone(Output);
            onReaderGone();
        })
        {
            Name = "reader of the output",
            IsBackground = true,
        };
        attending.Start();
    }

    /// <summary>Call this after the last write. The caller may have redirected the descriptor to a share.</summary>
    public static void CheckClose(int descriptor)
    {
        if (!SystemCalls.IsGiven(descriptor))
            return;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: false);
        OutputFiles.CheckClose(handle, FormattableString.Invariant($"/dev/fd/{descriptor}"));
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <summary>Writes on the calling thread, because switching threads would cost more than the write.</summary>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        return ValueTask.CompletedTask;
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty && !_isReaderGone)
        {
            var written = SystemCalls.Write(_descriptor, ref MemoryMarshal.GetReference(buffer), buffer.Length);
            if (written >= 0)
                buffer = buffer[(int)written..];
            else
                OnError(Marshal.GetLastPInvokeError());
        }
    }

    public override void Flush() { }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    private void OnError(int error)
    {
        switch (error)
        {
            case SystemCalls.ErrorInterrupted:
                break;
            case SystemCalls.ErrorTryAgain:
                SystemCalls.WaitUntilReady(_descriptor, forReading: false);
                break;
            case SystemCalls.ErrorBrokenPipe:
                _isReaderGone = true;
                _onReaderGone();
                break;
            default:
                throw new IOException(Marshal.GetPInvokeErrorMessage(error));
        }
    }
}
