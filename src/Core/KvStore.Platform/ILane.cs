namespace KvStore.Platform;

/// <summary>
/// A bounded, ordered inbox with one consumer at a time. In production a thread drains it, in simulation the simulator
/// does.
/// </summary>
public interface ILane<in TMessage>
{
    /// <summary>
    /// Adds a message. False if the lane is full: the caller must slow down or refuse its own caller. Any thread.
    /// </summary>
    /// <remarks>
    /// Never waits for space. It may run the lane's handler on this thread, as <see cref="LaneRunPolicy"/> allows; a
    /// shared thread never waits for a file here.
    /// </remarks>
    /// <param name="message">The message for the lane's handler.</param>
    /// <param name="poster">
    /// What the calling thread serves. If the thread handles a whole batch, the value of the first message applies.
    /// </param>
    bool TryPost(TMessage message, PostingThread poster = PostingThread.Caller);
}

/// <summary>Creates lanes: with threads in production, with queues of the simulator in simulation.</summary>
public interface ILaneFactory
{
    /// <param name="name">Name of the thread and of the lane in traces.</param>
    /// <param name="capacity">The maximum number of waiting messages; further ones are refused.</param>
    /// <param name="batchMax">The maximum number of messages in one call of the handler.</param>
    /// <param name="handler">The only consumer. Called only after <see cref="Start"/>.</param>
    /// <param name="policy">Which other threads may run the handler, besides the lane's own.</param>
    ILane<TMessage> Create<TMessage>(
        string name,
        int capacity,
        int batchMax,
        ILaneHandler<TMessage> handler,
        LaneRunPolicy policy
    );

    /// <summary>Starts all lanes created so far.</summary>
    void Start();

    /// <summary>
    /// Runs an action after a delay (accurate to a few milliseconds), on a shared thread and never inside this call.
    /// Does not run it once the lanes have been asked to stop.
    /// </summary>
    void After(TimeSpan delay, Action act);

    /// <summary>
    /// Runs work in parallel to its caller, before the lanes start. The returned action waits until the work has ended
    /// and throws the exception of the work, if any; it can be called several times.
    /// </summary>
    Action Beside(string name, Action work);
}

/// <summary>The consumer of a lane.</summary>
public interface ILaneHandler<TMessage>
{
    /// <summary>
    /// Handles the waiting messages in order, on one thread at a time, and never blocks on another lane. The thread is
    /// the lane's own or, if the policy allows it, the thread that posts. An exception stops the process (in
    /// simulation: the member).
    /// </summary>
    void Handle(ReadOnlySpan<TMessage> batch);

    /// <summary>
    /// True if only short work is left in the current batch. A lane that gets a message from this batch reads this, and
    /// may then run on the same thread after the batch.
    /// </summary>
    bool PostsLast => false;
}

/// <summary>Which threads may run a lane's handler while the lane's own thread sleeps.</summary>
public enum LaneRunPolicy
{
    /// <summary>Only the lane's own thread: the handler may work for seconds.</summary>
    OwnThread,

    /// <summary>
    /// Like <see cref="Callers"/>, but only while there seems to be a single caller: the last batches had one message
    /// each. For a handler that waits for a disk. With many callers, the lane's own thread waits instead, and their
    /// messages gather into the next batch. Never a shared thread.
    /// </summary>
    LoneCallers,

    /// <summary>
    /// Threads that serve one caller, but never a shared thread or another lane's. For a handler that may take too long
    /// for others to wait: deleting a million keys, or reading a store that hangs.
    /// </summary>
    Callers,

    /// <summary>
    /// Every thread that posts, including the threads of other lanes. The handler does no I/O and no work that grows
    /// with the data.
    /// </summary>
    AnyPoster,
}

/// <summary>The kind of thread that posts to a lane. It decides which handlers that thread may run itself.</summary>
public enum PostingThread
{
    /// <summary>The thread serves one caller, which waits for the result of the message.</summary>
    Caller,

    /// <summary>
    /// The thread does work that must go on while a file hangs: ticks, reading a peer's messages, sending grouped
    /// commands, and calls that another member could answer. It runs only lanes that do no I/O
    /// (<see cref="LaneRunPolicy.AnyPoster"/>).
    /// </summary>
    Shared,
}
