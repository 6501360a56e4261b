using System.Runtime.ExceptionServices;

namespace KvStore.RocksDb;

/// <summary>
/// Threads that help their callers with blocking reads, so that the reads overlap. They start when they are needed, and
/// end when they are idle. The bundled RocksDB has no asynchronous reads, and .NET's pool has only about one thread for
/// each processor. Any thread.
/// </summary>
internal sealed class ReadThreads(int threadsMax)
{
    /// <summary>Longer than a client usually takes to ask for the next page of a list.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromSeconds(1);

    /// <summary>The jobs whose callers still start reads, oldest first. The list is also this type's lock.</summary>
    private readonly List<Job> _jobs = [];
    private int _threads;

    /// <summary>
    /// Calls <paramref name="read"/> once for each index below the count. The caller reads, too, so it never waits for
    /// a free thread. Returns or throws only after all reads have ended.
    /// </summary>
    public void Run(int count, Action<int> read)
    {
        var job = new Job(count, read);
        lock (_jobs)
        {
            while (_threads < threadsMax && TryStartThread())
                _threads++;
            _jobs.Add(job);
            Monitor.PulseAll(_jobs);
        }

        job.Work();
        lock (_jobs)
            _jobs.Remove(job);
        job.Finish();
    }

    private bool TryStartThread()
    {
        try
        {
            new Thread(Help) { Name = "cold reads", IsBackground = true }.UnsafeStart();
            return true;
        }
        catch (OutOfMemoryException)
        {
            // This is how .NET reports the system's limit on threads.
            return false;
        }
    }

    private void Help()
    {
        while (AwaitJob() is { } job)
            job.Work();
    }

    /// <summary>Returns null if the calling thread must end.</summary>
    private Job? AwaitJob()
    {
        lock (_jobs)
        {
            var isIdle = false;
            while (true)
            {
                if (_jobs.Find(static job => job.HasUnstarted) is { } found)
                    return found;
                if (isIdle)
                    break;
                isIdle = !Monitor.Wait(_jobs, _idleMax);
            }

            _threads--;
            return null;
        }
    }

    private sealed class Job(int count, Action<int> read)
    {
        private readonly object _ending = new();
        private int _started;
        private int _ended;
        private ExceptionDispatchInfo? _failure;

        public bool HasUnstarted => Volatile.Read(ref _started) < count;

        public void Work()
        {
            while (Interlocked.Increment(ref _started) is var number && number <= count)
            {
                try
                {
                    read(number - 1);
                }
                catch (Exception failed)
                {
                    _failure ??= ExceptionDispatchInfo.Capture(failed);
                }

                lock (_ending)
                {
                    if (++_ended == count)
                        Monitor.Pulse(_ending);
                }
            }
        }

        public void Finish()
        {
            lock (_ending)
            {
                while (_ended < count)
                    Monitor.Wait(_ending);
            }

            _failure?.Throw();
        }
    }
}
