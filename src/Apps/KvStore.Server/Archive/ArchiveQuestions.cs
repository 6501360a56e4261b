using Google.Protobuf;
using KvStore.Archive;
using KvStore.Grpc;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Protocol.Archives;

namespace KvStore.Server;

/// <summary>
/// The peer call by which a member gets changes that the archive needs and its own queue lacks.
/// </summary>
internal static class ArchiveQuestions
{
    private const string Method = "archive/changes";

    /// <summary>Enough for an answer of a few megabytes over a slow link between two sites.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Registers the handler. A member without an archive passes null, and says that it lacks the changes.
    /// </summary>
    public static void Handle(PeerNetwork network, Func<ChangesQuestion, ChangesAnswer>? answer)
    {
        // Read the queue for one call at a time, so that a hanging disk blocks only one thread of the pool.
        var isReading = false;
        network.Handle(Method, async (_, request, ended) =>
        {
            if (answer is null)
                return new ChangesAnswer { Kind = ChangesAnswer.Types.Kind.Lacking }.ToByteArray();
            if (Interlocked.Exchange(ref isReading, true))
                throw new GrpcException(StatusCode.Unavailable, "the archive's queue is being read for another call");
            try
            {
                var question = ChangesQuestion.Parser.ParseFrom(request.Span);
                return await Task.Run(() => answer(question).ToByteArray(), ended);
            }
            catch (Exception failed)
                when (failed is StorageException or InvalidProtocolBufferException or OutOfMemoryException)
            {
                throw new GrpcException(StatusCode.Unavailable, failed.Message);
            }
            finally
            {
                Volatile.Write(ref isReading, false);
            }
        });
    }

    public static async Task AskAsync(PeerNetwork network, PeerQuestion asked)
    {
        ChangesAnswer? answer = null;
        try
        {
            var body = await network.CallAsync(asked.To, Method, asked.Question.ToByteArray(), _timeout);
            answer = ChangesAnswer.Parser.ParseFrom(body.Span);
        }
        catch (Exception failed) when (failed is GrpcException or InvalidProtocolBufferException)
        {
            // The archive's writer asks again, and reports a member that never answers.
        }
        finally
        {
            asked.End(answer);
        }
    }
}
