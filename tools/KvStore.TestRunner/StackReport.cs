using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.Diagnostics.Runtime;

namespace KvStore.TestRunner;

/// <summary>
/// Reports the state of a .NET process: the stacks of its threads, and the async methods that wait, which are on no
/// stack.
/// </summary>
internal static partial class StackReport
{
    private const int FramesMax = 25;

    /// <summary>
    /// The bits of <c>Task.m_stateFlags</c> that say that a task has run to its end, failed or was cancelled.
    /// </summary>
    private const int TaskEnded = 0x1600000;

    /// <param name="shell">The shell that runs the process, as its only child.</param>
    public static string Of(int shell)
    {
        try
        {
            var children = File.ReadAllText(
                string.Create(CultureInfo.InvariantCulture, $"/proc/{shell}/task/{shell}/children")
            );
            using var target = DataTarget.AttachToProcess(
                int.Parse(children.Split(' ')[0], CultureInfo.InvariantCulture),
                suspend: true
            );
            var version = target.ClrVersions[0];
            // The version that the library reads from the process is 0.0 on Linux.
            using var runtime = version.CreateRuntime(
                Path.Combine(Path.GetDirectoryName(version.ModuleInfo.FileName)!, "libmscordaccore.so"),
                ignoreMismatch: true
            );
            return Threads(runtime) + WaitingMethods(runtime.Heap);
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // The report helps to find a fault in a test; without it, the test's name still stands.
            return $"no stacks could be read: {exception.Message}";
        }
    }

    private static string Threads(ClrRuntime runtime)
    {
        var text = new StringBuilder();
        foreach (var thread in runtime.Threads)
        {
            var frames = thread
                .EnumerateStackTrace()
                .Select(frame => frame.Method?.Signature)
                .OfType<string>()
                .Take(FramesMax)
                .ToList();
            // Omit xunit's own stack frames, which say nothing about the test.
            var last = frames.FindLastIndex(frame => frame.StartsWith("KvStore", StringComparison.Ordinal));
            if (last >= 0)
                text.Append(CultureInfo.InvariantCulture, $"thread {thread.ManagedThreadId}\n  at ")
                    .AppendJoin("\n  at ", frames.Take(last + 1))
                    .Append('\n');
        }

        return text.ToString();
    }

    private static string WaitingMethods(ClrHeap heap)
    {
        var waiting =
            from item in heap.EnumerateObjects()
            let machine = StateMachine().Match(item.Type?.Name ?? "")
            where machine.Success && (item.ReadField<int>("m_stateFlags") & TaskEnded) == 0
            group item by $"{machine.Groups["type"]}.{machine.Groups["method"]}" into method
            orderby method.Key
            select $"  {method.Key}{(method.Count() == 1 ? "" : $" ({method.Count()} times)")}";
        return "async methods that wait\n" + string.Join('\n', waiting);
    }

    [GeneratedRegex(@"AsyncStateMachineBox<(?<type>KvStore[\w.+]*)\+<(?<method>\w+)>")]
    private static partial Regex StateMachine();
}
