using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal sealed class CheckedCluster : IDisposable
{
    /// <summary>The time limit of a call that cleans up, as in etcdctl.</summary>
    private static readonly TimeSpan _cleanUpTimeout = TimeSpan.FromSeconds(30);

    private readonly Invocation _call;
    private readonly List<KvClient> _clients;
    private readonly KvClient _cleaner;

    public CheckedCluster(Invocation call, int clients)
    {
        _call = call;
        _clients = [.. Enumerable.Range(0, clients).Select(_ => new KvClient(call.ClientOptions))];
        _cleaner = new KvClient(call.ClientOptions with { CallTimeout = _cleanUpTimeout });
    }

    public IReadOnlyList<KvClient> Clients => _clients;

    /// <summary>Refuses a prefix with existing keys, because the check would delete them.</summary>
    public async Task MustBeEmptyAsync(CheckKeys keys, string advice)
    {
        var range = KeyRange.Prefix(keys.Prefix.ToByteArray());
        var found = await _clients[0]
            .Kv.RangeAsync(
                new RangeRequest
                {
                    Key = range.Key,
                    RangeEnd = range.End,
                    Limit = 1,
                },
                _call.Stopping
            );
        if (found.Kvs.Count > 0)
            throw new CtlException(
                ExitCode.InvalidInput,
                $"prefix {GoText.Quote(GoText.OfBytes(keys.Prefix))} has keys. Delete with {advice} first"
            );
    }

    /// <summary>
    /// Deletes the keys of the check, even after a signal. Returns the revision of the last deletion.
    /// </summary>
    public async Task<long> DeleteAsync(CheckKeys keys)
    {
        var range = KeyRange.Prefix(keys.Prefix.ToByteArray());
        var deletion = new BatchDeletion(_cleaner, range.Key, range.End, BatchDeletion.UsualBatchKeys);
        var last = deletion.RunAsync(CancellationToken.None).LastAsync(CancellationToken.None).AsTask();
        var header = await _call.Progress.WhileAsync(last, () =>
            $"deleting: {ProgressLine.Bar(deletion.Deleted, deletion.Expected)}"
        );
        return header.Revision;
    }

    public async Task CompactAsync(long revision)
    {
        _call.Output.Write($"Compacting with revision {revision}\n");
        var request = new CompactionRequest { Revision = revision, Physical = true };
        await CompactionCommand.CompactPhysicallyAsync(_call, _cleaner, request);
        _call.Output.Write($"Compacted with revision {revision}\n");
    }

    public async Task DefragmentAsync()
    {
        foreach (var endpoint in _call.Endpoints)
        {
            _call.Output.Write($"Defragmenting {GoText.Quote(endpoint)}\n");
            using var member = _call.ClientOf(GoText.ToUnicode(endpoint));
            await DefragCommand.DefragmentAsync(_call, member, endpoint);
            _call.Output.Write($"Defragmented {GoText.Quote(endpoint)}\n");
        }
    }

    /// <summary>The resident memory of the first endpoint's process. 0: unknown.</summary>
    public async Task<double> ResidentBytesAsync()
    {
        const string Metric = "process_resident_memory_bytes ";
        using var member = _call.ClientOf(GoText.ToUnicode(_call.Endpoints[0]));
        try
        {
            var page = await member.Maintenance.MetricsAsync(_call.Stopping);
            var line = page.Split('\n').FirstOrDefault(line => line.StartsWith(Metric, StringComparison.Ordinal)) ?? "";
            var number = line[Math.Min(Metric.Length, line.Length)..];
            return double.TryParse(number, System.Globalization.CultureInfo.InvariantCulture, out var bytes)
                ? bytes
                : 0;
        }
        catch (GrpcException failed)
        {
            _call.Errors.Write($"fetch error: {ErrorText.Of(failed)}\n");
            return 0;
        }
    }

    public void Dispose()
    {
        foreach (var client in _clients)
            client.Dispose();
        _cleaner.Dispose();
    }
}
