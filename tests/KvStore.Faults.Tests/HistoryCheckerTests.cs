using KvStore.Grpc;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using static KvStore.Faults.Tests.SmallHistory;

namespace KvStore.Faults.Tests;

/// <summary>
/// Tests each rule of the history checker on a small history. A test case with a null <c>finding</c> is a nearly
/// identical valid history, which the checker must accept.
/// </summary>
public sealed class HistoryCheckerTests
{
    private const long Lease = 7;

    private readonly SmallHistory _history = new();

    [Theory]
    [InlineData(0, null)]
    [InlineData(1, null)]
    [InlineData(2, "the value 2 was written at revision 2 and again at 3")]
    public void Put_WithoutAnAnswer_TakesEffectAtMostOnce(int times, string? finding)
    {
        var put = _history.AskPut();
        _history.Fail(put, StatusCode.DeadlineExceeded);
        for (var time = 0; time < times; time++)
            _history.Apply(put);
        ShouldFind(finding);
    }

    [Fact]
    public void Contradiction_ShowsOnlyItsCalls()
    {
        _history.Put("shared/b");
        var put = _history.AskPut();
        _history.Fail(put, StatusCode.DeadlineExceeded, "late");
        _history.Apply(put);
        _history.Put("shared/b");
        _history.Apply(put);

        _history
            .Judge()
            .Describe()
            .Should()
            .Be(
                """
                CONTRADICTION: the value 3 was written at revision 3 and again at 5
                   0.000004 s  call 3 of client asks Put {key: "shared/a", value: "3", prev_kv: True}
                   0.000005 s  call 3 of client fails with DeadlineExceeded: late
                   0.000009 s  call 1 of witness gets {events: [{kv: {key: "shared/a", create_revision: 3, mod_revision: 3, version: 1, value: "3"}}]}
                   0.000011 s  call 1 of witness gets {events: [{kv: {key: "shared/a", create_revision: 3, mod_revision: 5, version: 2, value: "3"}}]}
                """
            );
    }

    [Fact]
    public void Put_ThatWasRefused_MustNotTakeEffect()
    {
        var put = _history.AskPut();
        _history.Apply(put);
        _history.Fail(put, StatusCode.ResourceExhausted);
        ShouldFind("*was told that it was refused");
    }

    [Theory]
    [InlineData("shared/b", "the put of shared/a at revision 2 was acknowledged, and never happened")]
    [InlineData(Key, "key 0 has two values at revision 2")]
    public void Put_WhoseRevisionAnotherWriteTook_IsLost(string otherKey, string finding)
    {
        var lost = _history.AskPut();
        _history.Apply(_history.AskPut(otherKey), otherKey);
        _history.Answer(lost, new PutResponse { Header = Header(2) });
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "*told of revision 2, but the history ends at 1")]
    public void Put_BeyondTheWitness_IsLostOnlyAtTheEnd(bool isComplete, string? finding)
    {
        _history.Answer(_history.AskPut(), new PutResponse { Header = Header(2) });
        ShouldFind(finding, isComplete);
    }

    [Fact]
    public void Put_WithAWrongPreviousValue_Fails()
    {
        _history.Put();
        var put = _history.AskPut();
        _history.Apply(put);
        _history.Answer(put, new PutResponse { Header = Header(3) });
        ShouldFind("shared/a is not shown as of revision 2*");
    }

    [Fact]
    public void Put_BeforeItWasAsked_Fails()
    {
        _history.Apply(call: 3);
        _history.Put("shared/b");
        _history.AskPut();
        ShouldFind("a put took effect at revision 2, but before it was asked somebody had heard of 3");
    }

    [Fact]
    public void Value_ThatNobodyWrote_Fails()
    {
        _history.Apply(call: 99);
        ShouldFind("*that nobody has written");
    }

    [Fact]
    public void Value_UnderAnotherKey_Fails()
    {
        _history.Apply(_history.AskPut(), "shared/b");
        ShouldFind("*has another key, value or lease than its put");
    }

    [Fact]
    public void Change_WithAWrongVersion_Fails()
    {
        _history.Apply(_history.AskPut()).Version = 2;
        ShouldFind("*does not follow from the one before");
    }

    [Fact]
    public void Witness_WithAGap_Fails()
    {
        _history.Apply(_history.AskPut()).ModRevision = 3;
        ShouldFind("the watch of all keys got revision 3 after 1");
    }

    [Theory]
    [InlineData(true, null)]
    [InlineData(false, "*answered as of revision 2, but before it was asked somebody had heard of 3")]
    public void Read_OfAnOldState_MustBeSerializable(bool isSerializable, string? finding)
    {
        var old = _history.Put();
        _history.Put();
        _history.Read(Requests.Range(Key, 0, isSerializable), 2, old);
        ShouldFind(finding);
    }

    [Fact]
    public void Read_ThatOverlapsAWrite_MaySeeTheOldState()
    {
        var read = _history.Ask(Method.Range, Requests.Range(Key));
        _history.Put();
        _history.Answer(read, new RangeResponse { Header = Header(1) });
        ShouldFind(null);
    }

    [Fact]
    public void Read_BehindAnEvent_IsStale()
    {
        _history.Apply(_history.AskPut());
        _history.Witness();
        _history.Read(Requests.Range(Key), 1);
        ShouldFind("*somebody had heard of 2");
    }

    [Theory]
    [InlineData(2, null)]
    [InlineData(0, "shared/a is shown as written at revision 2, which is not its state at 3")]
    [InlineData(1, "shared/a is shown as written at revision 2, which is not its state at 1")]
    public void Read_ShowsTheStateOfItsRevision(long revision, string? finding)
    {
        var old = _history.Put();
        _history.Put();
        _history.Read(Requests.Range(Key, revision), 3, old);
        ShouldFind(finding);
    }

    [Fact]
    public void Read_OfAPrefixWithoutOneKey_Fails()
    {
        _history.Put();
        _history.Read(Requests.Range(Keys.Shared), 3, _history.Put("shared/b"));
        ShouldFind("shared/a is not shown as of revision 3*");
    }

    [Theory]
    [InlineData(3, null)]
    [InlineData(2, "revision 2 was called compacted*")]
    public void Read_IsCompactedOnlyBelowACompaction(long compaction, string? finding)
    {
        _history.Ask(Method.Compact, new CompactionRequest { Revision = compaction });
        _history.Fail(
            _history.Ask(Method.Range, Requests.Range(Key, 2)),
            StatusCode.OutOfRange,
            EtcdErrors.Compacted.Text
        );
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(3, null)]
    [InlineData(2, "revision 2 was called a future one*")]
    public void Read_IsInTheFutureOnlyBeyondWhatWasHeard(long revision, string? finding)
    {
        _history.Put();
        _history.Fail(
            _history.Ask(Method.Range, Requests.Range(Key, revision)),
            StatusCode.OutOfRange,
            EtcdErrors.FutureRevision.Text
        );
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(2, null)]
    [InlineData(0, "*but its comparison did not hold")]
    public void Swap_WithoutAnAnswer_NeedsItsComparison(long modified, string? finding)
    {
        _history.Put();
        _history.Apply(_history.Ask(Method.Txn, call => Requests.PutIfModifiedAt(call, Key, modified)));
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(0, false, null)]
    [InlineData(2, false, "a comparison failed at revision 2, where it held")]
    [InlineData(2, true, "*was told that its comparison failed")]
    public void Swap_ThatFailed_HadAReasonAndNoEffect(long modified, bool isApplied, string? finding)
    {
        var stored = _history.Put();
        var swap = _history.Ask(Method.Txn, call => Requests.PutIfModifiedAt(call, Key, modified));
        var read = new RangeResponse { Kvs = { isApplied ? _history.Apply(swap) : stored }, Count = 1 };
        _history.Answer(
            swap,
            new TxnResponse
            {
                Header = Header(_history.Revision),
                Responses = { new ResponseOp { ResponseRange = read } },
            }
        );
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(1, null)]
    [InlineData(2, "shared/a was deleted at revision 5, and no call is left*")]
    public void Delete_WithoutAnAnswer_TakesEffectAtMostOnce(int times, string? finding)
    {
        _history.Fail(_history.Ask(Method.DeleteRange, Requests.Delete(Key)), StatusCode.Unavailable);
        for (var time = 0; time < times; time++)
        {
            _history.Put();
            _history.ApplyDelete();
        }

        ShouldFind(finding);
    }

    [Theory]
    [InlineData(1, null)]
    [InlineData(2, "a delete claims revision 3, which belongs to another call")]
    public void Deletion_BelongsToOneCall(int calls, string? finding)
    {
        var stored = _history.Put();
        var deletes = Enumerable
            .Range(0, calls)
            .Select(_ => _history.Ask(Method.DeleteRange, Requests.Delete(Key)))
            .ToList();
        _history.ApplyDelete();
        deletes.ForEach(delete =>
            _history.Answer(
                delete,
                new DeleteRangeResponse
                {
                    Header = Header(3),
                    Deleted = 1,
                    PrevKvs = { stored },
                }
            )
        );
        ShouldFind(finding);
    }

    [Fact]
    public void Delete_ThatMissesItsKey_Fails()
    {
        _history.Put();
        _history.Answer(
            _history.Ask(Method.DeleteRange, Requests.Delete(Key)),
            new DeleteRangeResponse { Header = Header(2) }
        );
        ShouldFind("shared/a is not shown as of revision 2*");
    }

    [Theory]
    [InlineData(new[] { 0, 1, 2 }, null)]
    [InlineData(new[] { 0, 2 }, "*got shared/a of 4, where shared/a of 3 was next")]
    [InlineData(new[] { 0, 0 }, "*got shared/a of 2, where shared/a of 3 was next")]
    public void Watch_GetsEachChangeOnceAndInOrder(int[] delivered, string? finding)
    {
        var watch = _history.Ask(Method.Watch, Requests.Watch(Key, 2, withPrevious: false));
        KeyValue[] puts = [_history.Put(), _history.Put(), _history.Put()];
        foreach (var index in delivered)
            _history.Answer(
                watch,
                new WatchResponse { Header = Header(4), Events = { new Event { Kv = puts[index] } } }
            );
        ShouldFind(finding);
    }

    [Theory]
    [InlineData("shared/b", null)]
    [InlineData(Key, "*told of progress to 2 and has not got shared/a of 2")]
    public void Watch_IsToldOfProgressOnlyWhenItHasAll(string written, string? finding)
    {
        var watch = _history.Ask(Method.Watch, Requests.Watch(Key, 2, withPrevious: false));
        _history.Put(written);
        _history.Answer(watch, new WatchResponse { Header = Header(2) });
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(3000, false, null)]
    [InlineData(2500, true, null)]
    [InlineData(2500, false, "lease 7 ended at least 499 ms too early")]
    public void Lease_LastsAsLongAsItsRenewalPromised(int endMilliseconds, bool isRevoked, string? finding)
    {
        _history.Answer(
            _history.Ask(Method.LeaseGrant, new LeaseGrantRequest { TTL = 2 }),
            new LeaseGrantResponse { ID = Lease, TTL = 2 }
        );
        _history.Put(Keys.OfLease(Lease) + 1, Lease);
        _history.Pass(1000);
        _history.Answer(
            _history.Ask(Method.LeaseKeepAlive, new LeaseKeepAliveRequest { ID = Lease }),
            new LeaseKeepAliveResponse { ID = Lease, TTL = 2 }
        );
        if (isRevoked)
            _history.Ask(Method.LeaseRevoke, new LeaseRevokeRequest { ID = Lease });
        _history.Pass(endMilliseconds - 1000);
        _history.ApplyDelete(Keys.OfLease(Lease) + 1);
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(0, null)]
    [InlineData(2, "lease 7 ended at least * ms too early")]
    public void Lease_ThatHasEnded_IsNotRenewed(int seconds, string? finding)
    {
        _history.Put(Keys.OfLease(Lease) + 1, Lease);
        _history.ApplyDelete(Keys.OfLease(Lease) + 1);
        _history.Witness();
        _history.Answer(
            _history.Ask(Method.LeaseKeepAlive, new LeaseKeepAliveRequest { ID = Lease }),
            new LeaseKeepAliveResponse { ID = Lease, TTL = seconds }
        );
        ShouldFind(finding);
    }

    [Fact]
    public void Lease_ThatEndsInPart_Fails()
    {
        _history.Put(Keys.OfLease(Lease) + 1, Lease);
        _history.Put(Keys.OfLease(Lease) + 2, Lease);
        _history.ApplyDelete(Keys.OfLease(Lease) + 1);
        ShouldFind("lease 7 has ended by revision 4, but leased/7/2 is still there");
    }

    [Fact]
    public void Lease_ThatHasEnded_GetsNoKey()
    {
        _history.Put(Keys.OfLease(Lease) + 1, Lease);
        _history.ApplyDelete(Keys.OfLease(Lease) + 1);
        _history.Put(Keys.OfLease(Lease) + 2, Lease);
        ShouldFind("lease 7 ended at revision 3, and has a key at 4");
    }

    [Fact]
    public void Revoke_ThatLeavesAKey_Fails()
    {
        _history.Put(Keys.OfLease(Lease) + 1, Lease);
        _history.Answer(
            _history.Ask(Method.LeaseRevoke, new LeaseRevokeRequest { ID = Lease }),
            new LeaseRevokeResponse { Header = Header(2) }
        );
        ShouldFind("lease 7 has ended by revision 2*");
    }

    [Theory]
    [InlineData(true, null)]
    [InlineData(false, "locks/x/a wrote under its lock at revision 4, while locks/x/b held the lock")]
    public void Lock_HasOneWriterAtATime(bool isReleased, string? finding)
    {
        _history.Apply(call: 0, "locks/x/b");
        var fence = _history.Apply(call: 0, "locks/x/a").CreateRevision;
        if (isReleased)
            _history.ApplyDelete("locks/x/b");
        _history.Apply(_history.Ask(Method.Txn, call => Requests.PutUnderLock(call, Key, "locks/x/a", fence)));
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "a write took effect at revision 2, but its client was told that it was refused")]
    public void Update_IsRepeatedOnlyIfItsAttemptWroteNothing(bool hasWritten, string? finding)
    {
        var first = _history.Ask(Method.Update, static call => Requests.PutIfModifiedAt(call, Key, 0));
        _history.Apply(hasWritten ? first : _history.AskPut());
        _history.Fail(first, StatusCode.FailedPrecondition);
        _history.Apply(_history.Ask(Method.Update, static call => Requests.PutIfModifiedAt(call, Key, 2)));
        ShouldFind(finding);
    }

    [Theory]
    [InlineData("shared/b", null)]
    [InlineData(Key, "a transaction wrote at revision 4, but its comparison did not hold")]
    public void Update_OverwritesNoWriteThatItHasNotSeen(string written, string? finding)
    {
        _history.Put();
        var update = _history.Ask(Method.Update, static call => Requests.PutIfModifiedAt(call, Key, 2));
        _history.Put(written);
        _history.Apply(update);
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(Lease, null)]
    [InlineData(0, "revision 2 has another key, value or lease than its put")]
    public void ExpiringPut_GivesItsKeyALease(long lease, string? finding)
    {
        PutExpiring(lease);
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(2000, null)]
    [InlineData(1000, "expiring/a expired at least 999 ms too early")]
    public void ExpiringKey_LivesAsLongAsItsLastPutAsked(int milliseconds, string? finding)
    {
        PutExpiring(Lease);
        _history.Pass(1000);
        PutExpiring(Lease + 1);
        _history.Pass(milliseconds);
        _history.ApplyDelete("expiring/a");
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(true, true, null)]
    [InlineData(false, false, null)]
    [InlineData(false, true, "locks/x/a got its lock, but was not the first in the queue by revision 3")]
    [InlineData(true, false, "the lock locks/x/ was called taken, but nobody had to wait for it by revision 4")]
    public void TryLock_SucceedsExactlyIfTheLockIsFree(bool isFree, bool succeeds, string? finding)
    {
        _history.Apply(call: 0, "locks/x/b");
        var call = _history.Ask(Method.TryLock, Requests.Range("locks/x/"));
        if (isFree)
            _history.ApplyDelete("locks/x/b");
        var own = _history.Apply(call: 0, "locks/x/a");
        var answer = new RangeResponse { Header = Header(_history.Revision) };
        if (succeeds)
            answer.Kvs.Add(own);
        _history.Answer(call, answer);
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(2, null)]
    [InlineData(3, "shared/b is not shown as of revision 3, but it was put at 3")]
    public void Copy_ShowsTheStateOfOneRevision(long revision, string? finding)
    {
        var first = _history.Put();
        _history.Put("shared/b");
        _history.Show(isFirst: false, revision, first);
        ShouldFind(finding);
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "*answered as of revision 1, but before it was asked somebody had heard of 2")]
    public void Copy_MayLag_ButNotWhenItIsOpened(bool isFirst, string? finding)
    {
        _history.Put();
        _history.Show(isFirst, revision: 1);
        ShouldFind(finding);
    }

    [Fact]
    public void Copy_ThatGoesBack_Fails()
    {
        _history.Show(isFirst: false, revision: 2, _history.Put());
        _history.Show(isFirst: false, revision: 1);
        ShouldFind("a local copy went back from revision 2 to 1");
    }

    private void PutExpiring(long lease)
    {
        var call = _history.Ask(Method.ExpiringPut, static call => Requests.Put(call, "expiring/a"));
        _history.Apply(call, "expiring/a", lease);
        _history.Answer(call, new PutResponse { Header = Header(_history.Revision) });
    }

    private void ShouldFind(string? pattern, bool isComplete = true)
    {
        var judgment = _history.Judge(isComplete);
        if (pattern is null)
        {
            judgment.Contradiction.Should().BeNull();
        }
        else
        {
            judgment.Contradiction.Should().Match(pattern);
            judgment.Evidence.Should().NotBeEmpty();
        }
    }
}
