using System.Runtime.InteropServices;

namespace KvStore.Ctl;

/// <summary>
/// Standard input. A signal ends a read. The system call itself cannot be cancelled, so it runs on a pool thread, which
/// does not keep the process alive. Only one reader is allowed.
/// </summary>
internal sealed class InputDescriptor(CancellationToken stopping) : Stream
{
    private const int Input = 0;

    /// <summary>Reads go here, not to the caller's buffer, because an abandoned read may still write to it.</summary>
    private readonly byte[] _buffer = new byte[64 * 1024];

    private bool _waits = true;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public static Stream Open(CancellationToken stopping) =>
        SystemCalls.IsGiven(Input) ? new InputDescriptor(stopping) : Null;

    /// <summary>
    /// Makes the input end after the bytes that have arrived. False for a terminal: its next line is the shell's.
    /// </summary>
    public bool TryStopWaiting()
    {
        _waits = SystemCalls.IsTerminal(Input);
        return !_waits;
    }

    /// <exception cref="OperationCanceledException">A signal ended the read.</exception>
    public override int Read(byte[] buffer, int offset, int count)
    {
        if (!_waits && !SystemCalls.IsReadable(Input))
            return 0;
        var read = Task.Run(() => ReadOnce(Math.Min(count, _buffer.Length)), CancellationToken.None);
        Task.WaitAny([read], stopping);
        var length = read.GetAwaiter().GetResult();
        _buffer.AsSpan(0, length).CopyTo(buffer.AsSpan(offset));
        return length;
    }

    public override void Flush() { }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    private int ReadOnce(int count)
    {
        while (true)
        {
            var read = SystemCalls.Read(Input, ref _buffer[0], count);
            if (read >= 0)
                return (int)read;
            var error = Marshal.GetLastPInvokeError();
            if (error == SystemCalls.ErrorTryAgain)
                SystemCalls.WaitUntilReady(Input, forReading: true);
            else if (error != SystemCalls.ErrorInterrupted)
                throw new IOException("standard input: " + Marshal.GetPInvokeErrorMessage(error));
        }
    }
}
