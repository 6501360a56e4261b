using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Hashes of the whole state at the entries that asked for one. All members hash at the same entry, so they can be compared under load
/// and across compactions. The last few are kept, in memory. Owned by the Background lane.
/// </summary>
internal sealed class StateHashes(IReplies<Reply> replies)
{
    /// <summary>Each member of a large cluster may ask at the same time.</summary>
    private const int KeptMax = 8;

    private readonly List<Job> _jobs = [];

    public bool HasWork => _jobs.Exists(static job => job.Result is null);

    /// <summary>Takes over the view, which shows the state at the entry.</summary>
    public void Add(ulong id, uint tables, MvccView view)
    {
        if (_jobs.Count == KeptMax)
        {
            Finish(_jobs[0], result: []);
            _jobs.RemoveAt(0);
        }

        _jobs.Add(new Job(id, tables, view, view.BeginHash(Revision.Zero)));
    }

    public void Answer(RequestId request, ulong id)
    {
        var job = _jobs.FindLast(job => id == 0 || job.Id == id);
        if (job is not { Result: null })
        {
            replies.Complete(request, new Reply { Request = request, Body = job?.Result });
            return;
        }

        job.Waiting.Add(request);
        replies.Prolong(request);
    }

    /// <summary>Continues the first unfinished hash by one step.</summary>
    public void Advance(int revisionsMax, int bytesMax)
    {
        if (_jobs.Find(static job => job.Result is null) is not { } job || !job.Keys.Next(revisionsMax, bytesMax))
            return;
        var hash = new Protocol.Commands.StateHash
        {
            Id = job.Id, Revision = job.View.Current.Value, Compacted = job.View.Compacted.Value, Keys = job.Keys.Value, Tables = job.Tables,
        };
        Finish(job, Google.Protobuf.MessageExtensions.ToByteArray(hash));
    }

    public void Close()
    {
        foreach (var job in _jobs.FindAll(static job => job.Result is null))
            job.View.Dispose();
        _jobs.Clear();
    }

    private void Finish(Job job, byte[] result)
    {
        if (job.Result is not null)
            return;
        job.Result = result;
        job.View.Dispose();
        foreach (var request in job.Waiting)
            replies.Complete(request, new Reply { Request = request, Body = result });
    }

    private sealed record Job(ulong Id, uint Tables, MvccView View, KvHash Keys)
    {
        public List<RequestId> Waiting { get; } = [];

        public byte[]? Result { get; set; }
    }
}
