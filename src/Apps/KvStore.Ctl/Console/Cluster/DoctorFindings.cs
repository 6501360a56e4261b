using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace KvStore.Ctl;

/// <summary>
/// Gives the console's page the JSON of `kvctl doctor`. Tabs that ask at the same time share one examination.
/// Thread-safe.
/// </summary>
internal sealed class DoctorFindings(Invocation call)
{
    private readonly Lock _lock = new();
    private Task<Diagnosis>? _examination;

    /// <summary>
    /// Returns the doctor's findings as JSON. All callers must pass the same cancellation token, because they share one
    /// examination.
    /// </summary>
    public async Task<JsonObject> ReadAsync(CancellationToken stopping)
    {
        Task<Diagnosis> examination;
        lock (_lock)
        {
            if (_examination is not { IsCompleted: false })
                _examination = Task.Run(() => Doctor.ExamineAsync(call, stopping), stopping);
            examination = _examination;
        }

        var diagnosis = await examination;
        var text = new ArrayBufferWriter<byte>();
        await using (var json = new Utf8JsonWriter(text))
            diagnosis.WriteJson(json);
        return JsonNode.Parse(text.WrittenSpan)!.AsObject();
    }
}
