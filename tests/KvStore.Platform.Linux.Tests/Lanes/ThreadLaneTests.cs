using System.Collections.Concurrent;
using KvStore.Testing;

namespace KvStore.Platform.Linux.Tests;

public sealed class ThreadLaneTests
{
    private static readonly TimeSpan _alwaysBrief = TimeSpan.FromHours(1);

    [Fact]
    public void Post_ManyPosters_EachPostersOrderIsKeptAndNothingIsLost()
    {
        const int Posters = 4;
        const int PerPoster = 50_000;
        using var seen = new Recorder<(int Poster, int Number)>(Posters * PerPoster);
        using var factory = new ThreadLaneFactory(NoFatal);
        var lane = factory.Create("test", capacity: 100, batchMax: 16, seen, LaneRunPolicy.AnyPoster);
        factory.Start();
        var posters = Enumerable
            .Range(0, Posters)
            .Select(poster => new Thread(() =>
            {
                for (var i = 0; i < PerPoster; i++)
                {
                    while (!lane.TryPost((poster, i)))
                        Thread.Yield();
                }
            }))
            .ToList();
        posters.ForEach(t => t.Start());
        posters.ForEach(t => t.Join());
        seen.Wait().Should().BeTrue();
        for (var poster = 0; poster < Posters; poster++)
            seen.Messages.Where(m => m.Poster == poster)
                .Select(m => m.Number)
                .Should()
                .Equal(Enumerable.Range(0, PerPoster));
        seen.LargestBatch.Should().BeInRange(1, 16);
    }

    [Fact]
    public void Post_FullLane_RefusedUntilDrained()
    {
        using var seen = new Recorder<int>(3);
        using var factory = new ThreadLaneFactory(NoFatal);
        var lane = factory.Create("test", capacity: 3, batchMax: 16, seen, LaneRunPolicy.AnyPoster);
        lane.TryPost(1).Should().BeTrue();
        lane.TryPost(2).Should().BeTrue();
        lane.TryPost(3).Should().BeTrue();
        lane.TryPost(4).Should().BeFalse();
        factory.Start();
        seen.Wait().Should().BeTrue();
        seen.Messages.Should().Equal(1, 2, 3);
    }

    /// <summary>
    /// A timer callback that schedules itself again must not be called recursively. A member retries in this way while
    /// the Apply thread's queue is full.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(500)]
    [InlineData(2_000)]
    public void After_AskedAgainFromWithin_StartsOnAnEmptyStackEachTime(int micros)
    {
        const int Times = 20;
        using var factory = new ThreadLaneFactory(NoFatal);
        using var done = new CountdownEvent(Times);
        using var isWithin = new ThreadLocal<bool>();
        var acts = 0;
        var nested = 0;
        void Act()
        {
            nested += isWithin.Value ? 1 : 0;
            isWithin.Value = true;
            if (++acts < Times)
                factory.After(TimeSpan.FromMicroseconds(micros), Act);
            isWithin.Value = false;
            done.Signal();
        }

        factory.After(TimeSpan.FromMicroseconds(micros), Act);
        done.Wait();
        nested.Should().Be(0);
    }

    /// <summary>
    /// <c>Beside</c> runs work in the background during startup. Each wait for failed work throws its exception.
    /// </summary>
    [Fact]
    public void Beside_WorkThatFails_ThrowsAtEachWait()
    {
        using var factory = new ThreadLaneFactory(NoFatal);
        using var may = new ManualResetEventSlim();
        var done = false;
        var wait = factory.Beside("good", () =>
        {
            may.Wait();
            done = true;
        });
        done.Should().BeFalse();
        may.Set();
        wait();
        done.Should().BeTrue();
        var fail = factory.Beside("bad", () => throw new StorageException(StorageFailure.Corrupt, "no log"));
        fail.Should().ThrowExactly<StorageException>().Which.Message.Should().Be("no log");
        fail.Should().ThrowExactly<StorageException>().Which.Message.Should().Be("no log");
    }

    [Fact]
    public void Dispose_WaitingMessages_HandledAndLaterOnesRefused()
    {
        using var seen = new Recorder<int>(1000);
        var factory = new ThreadLaneFactory(NoFatal);
        var lane = factory.Create("test", capacity: 1000, batchMax: 7, seen, LaneRunPolicy.AnyPoster);
        for (var i = 0; i < 1000; i++)
            lane.TryPost(i).Should().BeTrue();
        factory.Start();
        factory.Dispose();
        seen.Messages.Should().Equal(Enumerable.Range(0, 1000));
        lane.TryPost(1).Should().BeFalse();
    }

    [Fact]
    public void Handler_Throws_FatalHookIsToldAndLaneTakesNoMore()
    {
        string? lost = null;
        Exception? reason = null;
        using var told = new ManualResetEventSlim();
        using var factory = new ThreadLaneFactory(
            (name, exception) =>
            {
                lost = name;
                reason = exception;
                told.Set();
            }
        );
        var lane = factory.Create("apply", capacity: 8, batchMax: 8, new Thrower(), LaneRunPolicy.AnyPoster);
        factory.Start();
        lane.TryPost(1);
        told.Wait(TimeSpan.FromSeconds(60)).Should().BeTrue();
        lost.Should().Be("apply");
        reason!.Message.Should().Be("handler failed");
        lane.TryPost(2).Should().BeFalse();
    }

    [Fact]
    public void Post_IdleLane_IsWokenEveryTime()
    {
        using var there = new Relay();
        using var back = new Relay();
        using var factory = new ThreadLaneFactory(NoFatal);
        var ping = factory.Create("ping", capacity: 4, batchMax: 4, there, LaneRunPolicy.AnyPoster);
        var pong = factory.Create("pong", capacity: 4, batchMax: 4, back, LaneRunPolicy.AnyPoster);
        there.Next = pong;
        back.Next = ping;
        back.StopAt = 20_000;
        factory.Start();
        ping.TryPost(0);
        back.Done.Wait(TimeSpan.FromSeconds(60)).Should().BeTrue();
    }

    [Fact]
    public void Post_ToAParkedLane_RunsOnTheThreadOfThePoster()
    {
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var lane = factory.Create("test", capacity: 8, batchMax: 8, threads, LaneRunPolicy.AnyPoster);
        factory.Start();
        // A lane is a message queue with its own thread. Once that thread sleeps, the posting thread handles the
        // messages itself.
        PostUntil(lane, () => threads.Last == Environment.CurrentManagedThreadId);
        var handled = threads.Handled;
        lane.TryPost(0).Should().BeTrue();
        threads.Handled.Should().Be(handled + 1);
    }

    [Fact]
    public void Post_ToALaneThatWaitsForDisks_RunsOnItsOwnThread()
    {
        const int Posts = 1000;
        var threads = new Threads();
        using (var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief))
        {
            var lane = factory.Create("test", capacity: 8, batchMax: 8, threads, LaneRunPolicy.OwnThread);
            factory.Start();
            for (var i = 0; i < Posts; i++)
                SpinWait.SpinUntil(() => lane.TryPost(0));
        }

        threads.Handled.Should().Be(Posts);
        threads.Seen.Should().NotContain(Environment.CurrentManagedThreadId);
    }

    [Theory]
    [InlineData(LaneRunPolicy.Callers, 1)]
    [InlineData(LaneRunPolicy.AnyPoster, 2)]
    public void Post_WhenTheLastBatchWasNotBrief_RunsOnTheLanesThread(LaneRunPolicy policy, int longBatches)
    {
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal, briefRun: TimeSpan.Zero);
        var lane = factory.Create("test", capacity: 8, batchMax: 8, threads, policy);
        factory.Start();
        for (var i = 1; i <= 1000; i++)
        {
            lane.TryPost(0).Should().BeTrue();
            SpinWait.SpinUntil(() => threads.Handled == i, TimeSpan.FromSeconds(60)).Should().BeTrue();
            if (i > longBatches)
                threads.Last.Should().NotBe(Environment.CurrentManagedThreadId);
        }
    }

    /// <summary>
    /// The handler posts the next message during each batch, so its queue is never empty after a batch.
    /// </summary>
    [Theory]
    [InlineData(LaneRunPolicy.Callers, 1)]
    [InlineData(LaneRunPolicy.AnyPoster, 5)]
    public void Post_MessagesKeepComing_ThePosterHandlesOnlyAFewBatches(LaneRunPolicy policy, int batchesMax)
    {
        const int Chain = 20;
        var chain = new PostsToItself();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        chain.Lane = factory.Create("test", capacity: 8, batchMax: 8, chain, policy);
        factory.Start();
        // Retry until the test's thread has handled a message itself, which happens only if the queue's own thread is
        // asleep.
        while (!chain.Threads.Contains(Environment.CurrentManagedThreadId))
        {
            chain.Threads.Clear();
            chain.Lane.TryPost(Chain).Should().BeTrue();
            SpinWait.SpinUntil(() => chain.Threads.Count == Chain, TimeSpan.FromSeconds(60)).Should().BeTrue();
        }

        chain
            .Threads.Select(thread => thread == Environment.CurrentManagedThreadId)
            .Should()
            .Equal(Enumerable.Range(0, Chain).Select(batch => batch < batchesMax));
    }

    [Fact]
    public void Post_FromALaneThatGetsAMessage_ItsThreadHandlesOnlyOneBatchOfTheOther()
    {
        const int Chain = 20;
        var chain = new PostsToItself();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        chain.Lane = factory.Create("other", capacity: 8, batchMax: 8, chain, LaneRunPolicy.AnyPoster);
        using var relay = new Relay { Next = chain.Lane, StopAt = Chain };
        var own = factory.Create("own", capacity: 64, batchMax: 64, relay, LaneRunPolicy.OwnThread);
        chain.OnBatch = () => own.TryPost(Chain);
        factory.Start();
        // Retry until the relay's thread has handled a message of the other queue, which happens only if that queue's
        // own thread is asleep.
        while (!chain.Threads.Contains(relay.Thread))
        {
            chain.Threads.Clear();
            SpinWait.SpinUntil(() => own.TryPost(Chain - 1));
            SpinWait.SpinUntil(() => chain.Threads.Count == Chain, TimeSpan.FromSeconds(60)).Should().BeTrue();
        }

        chain
            .Threads.Select(thread => thread == relay.Thread)
            .Should()
            .Equal(Enumerable.Range(0, Chain).Select(batch => batch == 0));
    }

    [Fact]
    public void Post_ManyPostersAndParkedLanes_OneAtATimeInOrderAndAfterThePostersBatch()
    {
        const int Posters = 4;
        const int PerPoster = 20_000;
        using var last = new Recorder<(int Poster, int Number)>(Posters * PerPoster);
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var second = factory.Create("second", capacity: 1 << 17, batchMax: 16, last, LaneRunPolicy.AnyPoster);
        var between = new Stage(second);
        var first = factory.Create("first", capacity: 100, batchMax: 16, between, LaneRunPolicy.AnyPoster);
        factory.Start();
        var posters = Enumerable
            .Range(0, Posters)
            .Select(poster => new Thread(() =>
            {
                for (var i = 0; i < PerPoster; i++)
                {
                    while (!first.TryPost((poster, i)))
                        Thread.Yield();
                    // Yield now and then, so that the queues' own threads fall asleep and the posting threads handle
                    // messages.
                    if (i % 64 == 0)
                        Thread.Yield();
                }
            }))
            .ToList();
        posters.ForEach(t => t.Start());
        posters.ForEach(t => t.Join());
        last.Wait().Should().BeTrue();
        between.Overlaps.Should().Be(0);
        last.Overlaps.Should().Be(0);
        for (var poster = 0; poster < Posters; poster++)
            last.Messages.Where(m => m.Poster == poster)
                .Select(m => m.Number)
                .Should()
                .Equal(Enumerable.Range(0, PerPoster));
    }

    /// <summary>
    /// The Consensus thread must keep sending heartbeats while a million keys are deleted, so it must never do the
    /// Apply thread's work.
    /// </summary>
    [Theory]
    [InlineData(LaneRunPolicy.Callers)]
    [InlineData(LaneRunPolicy.LoneCallers)]
    public void Post_ToALaneForCallers_RunsOnTheCallerAndNeverOnTheThreadOfALane(LaneRunPolicy callers)
    {
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var unbounded = factory.Create("unbounded", capacity: 8, batchMax: 8, threads, callers);
        using var done = new Relay { Next = unbounded, StopAt = 1000 };
        var other = factory.Create("other", capacity: 8, batchMax: 8, done, LaneRunPolicy.OwnThread);
        factory.Start();
        PostUntil(unbounded, () => threads.Last == Environment.CurrentManagedThreadId);
        threads.Seen.Clear();
        for (var i = 1; i <= 1000; i++)
        {
            var handled = threads.Handled;
            other.TryPost(0).Should().BeTrue();
            SpinWait.SpinUntil(() => threads.Handled == handled + 1, TimeSpan.FromSeconds(60)).Should().BeTrue();
        }

        threads.Seen.Should().ContainSingle();
        threads.Seen.Should().NotContain(Environment.CurrentManagedThreadId);
        threads.Seen.Should().NotContain(done.Thread);
        PostUntil(unbounded, () => threads.Last == Environment.CurrentManagedThreadId);
    }

    [Fact]
    public void Post_ToALaneForLoneCallers_RunsOnTheCallerUntilABatchHasTwo()
    {
        const int FewerThanSayThatOneIsAlone = 15;
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var lane = factory.Create("test", capacity: 8, batchMax: 8, threads, LaneRunPolicy.LoneCallers);
        factory.Start();
        PostUntil(lane, () => threads.Last == Environment.CurrentManagedThreadId);
        var handled = threads.Handled;
        lane.TryPost(0).Should().BeTrue();
        threads.Handled.Should().Be(handled + 1);

        using var gate = new ManualResetEventSlim();
        threads.Gate = gate;
        var other = new Thread(() => lane.TryPost(0));
        other.Start();
        SpinWait.SpinUntil(() => threads.IsInside, TimeSpan.FromSeconds(60)).Should().BeTrue();
        // Two messages that arrive while the handler is blocked form one batch.
        lane.TryPost(0).Should().BeTrue();
        lane.TryPost(0).Should().BeTrue();
        threads.Gate = null;
        gate.Set();
        other.Join();
        for (var i = 0; i < FewerThanSayThatOneIsAlone; i++)
        {
            var expected = handled + 4 + i;
            SpinWait.SpinUntil(() => threads.Handled == expected, TimeSpan.FromSeconds(60)).Should().BeTrue();
            threads.Last.Should().NotBe(Environment.CurrentManagedThreadId);
            lane.TryPost(0).Should().BeTrue();
        }

        PostUntil(lane, () => threads.Last == Environment.CurrentManagedThreadId);
    }

    /// <summary>
    /// Shared threads send timer ticks and read peers' heartbeats. They must never run a handler that may block on a
    /// hanging disk.
    /// </summary>
    [Theory]
    [InlineData(LaneRunPolicy.Callers)]
    [InlineData(LaneRunPolicy.LoneCallers)]
    public void Post_ToALaneThatWaitsForDisks_DoesNotRunOnASharedThread(LaneRunPolicy policy)
    {
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var disk = factory.Create("disk", capacity: 8, batchMax: 8, threads, policy);
        using var relay = new Relay { Next = disk };
        var first = factory.Create("first", capacity: 8, batchMax: 8, relay, LaneRunPolicy.AnyPoster);
        factory.Start();
        for (var i = 1; i <= 1000; i++)
        {
            first.TryPost(0, PostingThread.Shared).Should().BeTrue();
            SpinWait.SpinUntil(() => threads.Handled == i, TimeSpan.FromSeconds(60)).Should().BeTrue();
        }

        threads.Seen.Should().NotContain(Environment.CurrentManagedThreadId);
        PostUntil(first, () => threads.Last == Environment.CurrentManagedThreadId);
    }

    /// <summary>
    /// The Apply handler posts a message to the Watch handler, and then one to the Consensus handler. If the Watch
    /// handler hangs in the store, the Consensus handler must still run.
    /// </summary>
    [Fact]
    public void Post_ToALaneThatMayHangAndToAnother_TheOtherDoesNotWaitBehindIt()
    {
        using var factory = new ThreadLaneFactory(NoFatal, _alwaysBrief);
        var store = new Threads();
        var consensus = new Threads();
        var both = new PostsToBoth(
            factory.Create("watch", capacity: 8, batchMax: 8, store, LaneRunPolicy.Callers),
            factory.Create("consensus", capacity: 8, batchMax: 8, consensus, LaneRunPolicy.AnyPoster)
        );
        var first = factory.Create("apply", capacity: 8, batchMax: 8, both, LaneRunPolicy.Callers);
        factory.Start();
        var self = Environment.CurrentManagedThreadId;
        PostUntil(first, () => store.Last == self && consensus.Last == self);

        using var gate = new ManualResetEventSlim();
        store.Gate = gate;
        var handled = consensus.Handled;
        var caller = new Thread(() => first.TryPost(0));
        caller.Start();
        var wasHandled = SpinWait.SpinUntil(() => consensus.Handled > handled, TimeSpan.FromSeconds(20));
        gate.Set();
        caller.Join();
        factory.Dispose();
        wasHandled.Should().BeTrue();
    }

    /// <summary>
    /// A handler posts to another queue during a long batch. If its thread took on that queue's work too, the message
    /// would wait until the long batch ends.
    /// </summary>
    [Fact]
    public void Post_FromALongBatch_IsHandledBeforeItsEnd()
    {
        var threads = new Threads();
        using var factory = new ThreadLaneFactory(NoFatal);
        var other = factory.Create("other", capacity: 8, batchMax: 8, threads, LaneRunPolicy.AnyPoster);
        var slow = new WaitsForTheOther(other, threads);
        var lane = factory.Create("slow", capacity: 8, batchMax: 8, slow, LaneRunPolicy.OwnThread);
        factory.Start();
        PostUntil(other, () => threads.Last == Environment.CurrentManagedThreadId);
        for (var i = 1; i <= 3; i++)
        {
            lane.TryPost(i).Should().BeTrue();
            SpinWait.SpinUntil(() => slow.Batches == i, TimeSpan.FromSeconds(60)).Should().BeTrue();
        }

        slow.WereHandledMeanwhile.Should().BeTrue();
    }

    [Fact]
    public void Handler_ThrowsOnThePostersThread_FatalHookIsToldAndThePosterGoesOn()
    {
        string? lost = null;
        var threads = new Threads();
        using var factory = new ThreadLaneFactory((name, _) => lost = name, _alwaysBrief);
        var lane = factory.Create("apply", capacity: 8, batchMax: 8, threads, LaneRunPolicy.AnyPoster);
        factory.Start();
        PostUntil(lane, () => threads.Last == Environment.CurrentManagedThreadId);
        threads.Failure = new InvalidOperationException("handler failed");
        lane.TryPost(0).Should().BeTrue();
        lost.Should().Be("apply");
        lane.TryPost(0).Should().BeFalse();
    }

    [Fact]
    public void Post_SteadyState_AllocatesNothing()
    {
        using var factory = new ThreadLaneFactory(NoFatal);
        const int Capacity = 1 << 15;
        var lane = factory.Create("test", Capacity, batchMax: 64, new Ignore(), LaneRunPolicy.AnyPoster);
        factory.Start();
        // Warm up every slot of the queue, because a slot is allocated when it is first used.
        for (var posted = 0L; posted < Capacity; posted += lane.TryPost(posted) ? 1 : 0)
            Thread.SpinWait(1);
        var allocated = Allocations.Of(() =>
        {
            for (var i = 0L; i < 10_000; i++)
                lane.TryPost(i);
        });
        allocated.Should().Be(0);
    }

    private static void NoFatal(string lane, Exception exception) =>
        throw new InvalidOperationException(lane, exception);

    private sealed class Recorder<T>(int expected) : ILaneHandler<T>, IDisposable
    {
        public void Dispose() => _all.Dispose();

        private readonly ManualResetEventSlim _all = new();

        public List<T> Messages { get; } = [];

        public int LargestBatch { get; private set; }

        /// <summary>How many times two threads were in the handler at once.</summary>
        public int Overlaps { get; private set; }

        private int _inside;

        public void Handle(ReadOnlySpan<T> batch)
        {
            if (Interlocked.Increment(ref _inside) != 1)
                Overlaps++;
            Messages.AddRange(batch);
            Interlocked.Decrement(ref _inside);
            LargestBatch = Math.Max(LargestBatch, batch.Length);
            if (Messages.Count == expected)
                _all.Set();
        }

        public bool Wait() => _all.Wait(TimeSpan.FromSeconds(60));
    }

    private sealed class Relay : ILaneHandler<int>, IDisposable
    {
        public void Dispose() => Done.Dispose();

        public ILane<int>? Next { get; set; }

        public int StopAt { get; set; } = int.MaxValue;

        public ManualResetEventSlim Done { get; } = new();

        public int Thread { get; private set; }

        public bool PostsLast => true;

        public void Handle(ReadOnlySpan<int> batch)
        {
            Thread = Environment.CurrentManagedThreadId;
            foreach (var number in batch)
            {
                if (number >= StopAt)
                    Done.Set();
                else
                    Next!.TryPost(number + 1);
            }
        }
    }

    private static void PostUntil(ILane<int> lane, Func<bool> condition) =>
        SpinWait.SpinUntil(() => lane.TryPost(0) && condition(), TimeSpan.FromSeconds(60)).Should().BeTrue();

    private sealed class PostsToBoth(ILane<int> first, ILane<int> second) : ILaneHandler<int>
    {
        public bool PostsLast => true;

        public void Handle(ReadOnlySpan<int> batch)
        {
            first.TryPost(0);
            second.TryPost(0);
        }
    }

    /// <summary>
    /// Posts a message to another lane, and does not finish its own batch until that message is handled.
    /// </summary>
    private sealed class WaitsForTheOther(ILane<int> other, Threads seen) : ILaneHandler<int>
    {
        private int _batches;

        public int Batches => Volatile.Read(ref _batches);

        public bool WereHandledMeanwhile { get; private set; } = true;

        public void Handle(ReadOnlySpan<int> batch)
        {
            var handled = seen.Handled;
            other.TryPost(0).Should().BeTrue();
            WereHandledMeanwhile &= SpinWait.SpinUntil(() => seen.Handled > handled, TimeSpan.FromSeconds(20));
            Volatile.Write(ref _batches, _batches + 1);
        }
    }

    /// <summary>Forwards every message, and counts overlapping calls.</summary>
    private sealed class Stage(ILane<(int Poster, int Number)> next) : ILaneHandler<(int Poster, int Number)>
    {
        private int _inside;

        public int Overlaps { get; private set; }

        public void Handle(ReadOnlySpan<(int Poster, int Number)> batch)
        {
            if (Interlocked.Increment(ref _inside) != 1)
                Overlaps++;
            foreach (var message in batch)
                next.TryPost(message).Should().BeTrue();
            Interlocked.Decrement(ref _inside);
        }
    }

    /// <summary>Counts a number down, with one batch for each step.</summary>
    private sealed class PostsToItself : ILaneHandler<int>
    {
        public ILane<int>? Lane { get; set; }

        public ConcurrentQueue<int> Threads { get; } = [];

        public Action? OnBatch { get; set; }

        public void Handle(ReadOnlySpan<int> batch)
        {
            OnBatch?.Invoke();
            if (batch[0] > 1)
                Lane!.TryPost(batch[0] - 1).Should().BeTrue();
            Threads.Enqueue(Environment.CurrentManagedThreadId);
        }
    }

    private sealed class Ignore : ILaneHandler<long>
    {
        public void Handle(ReadOnlySpan<long> batch) { }
    }

    private sealed class Thrower : ILaneHandler<int>
    {
        public void Handle(ReadOnlySpan<int> batch) => throw new InvalidOperationException("handler failed");
    }
}
