using KvStore.Primitives;
using KvStore.Protocol.Archives;

namespace KvStore.Archive;

/// <summary>
/// A question to another member, and its outcome. The platform sends it, and must call <see cref="End"/> once, on any
/// thread, when the answer has arrived or the call has failed or timed out.
/// </summary>
public sealed class PeerQuestion(MemberId to, ChangesQuestion question)
{
    private volatile ChangesAnswer? _answer;

    public MemberId To => to;

    public ChangesQuestion Question => question;

    /// <summary>Null while the call is under way.</summary>
    internal ChangesAnswer? Answer => _answer;

    /// <summary>Pass null if the member gave no answer.</summary>
    public void End(ChangesAnswer? answer) => _answer = answer ?? new ChangesAnswer();
}
