using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// A descriptor for data that must not be lost silently. .NET's console ignores a broken pipe, and its file streams
/// keep their own position, overwriting standard error if both share a file.
/// </summary>
public sealed class RawOutput(int descriptor)
{
    public const int StandardOutput = 1;

    private const int GetDescriptorFlags = 1;

    /// <summary>
    /// False if the process was started with this descriptor closed. The runtime may then reuse its number, but
    /// with the close-on-exec flag.
    /// </summary>
    public bool IsGiven => Libc.Control(descriptor, GetDescriptorFlags) == 0;

    /// <summary>
    /// Writes some of the bytes, and returns their number. Zero if the output is non-blocking and full.
    /// </summary>
    /// <exception cref="IOException">Nothing was written.</exception>
    public int Write(ReadOnlySpan<byte> bytes)
    {
        var written = Libc.Write(descriptor, in MemoryMarshal.GetReference(bytes), bytes.Length);
        if (written >= 0)
            return (int)written;
        var error = Marshal.GetLastPInvokeError();
        return error is Libc.ErrorInterrupted or Libc.ErrorTryAgain
            ? 0
            : throw new IOException(Marshal.GetPInvokeErrorMessage(error));
    }
}
