using Google.Protobuf;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;

namespace KvStore.Server.Tests;

public sealed class RequestTextTests
{
    private static readonly ByteString _key = ByteString.CopyFromUtf8("k");
    private static readonly ByteString _secret = ByteString.CopyFromUtf8("secret");

    [Fact]
    public void Transaction_HasItsKeys_AndOnlyTheSizesOfItsValues()
    {
        var txn = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Target = Compare.Types.CompareTarget.Value,
                    Key = _key,
                    Value = _secret,
                },
            },
            Success =
            {
                new RequestOp
                {
                    RequestPut = new PutRequest
                    {
                        Key = _key,
                        Value = _secret,
                        Lease = -7,
                        PrevKv = true,
                    },
                },
            },
        };
        RequestText
            .OfCommand(new Command { Txn = txn }.ToByteArray())
            .Should()
            .Be(
                """txn:<compare:<target:VALUE key:"k" value_size:6 > success:<request_put:<key:"k" value_size:6 lease:-7 prev_kv:true > > >"""
            );
    }

    [Fact]
    public void CommandForAUser_HasItsKindAlone() =>
        RequestText
            .OfCommand(
                new Command
                {
                    UserAdd = new AuthUserAddRequest { Name = "name", Password = "secret" },
                }.ToByteArray()
            )
            .Should()
            .Be("user_add:<>");

    [Fact]
    public void Key_ThatIsNoText_IsEscaped() =>
        RequestText
            .Of(
                RangeRequest.Descriptor,
                new RangeRequest { Key = ByteString.CopyFrom(0, 10, 27, 34, 92, 255) }.ToByteArray()
            )
            .Should()
            .Be("""key:"\000\n\033\"\\\377" """);

    [Fact]
    public void Request_LongOrDeep_IsCut()
    {
        var deep = new TxnRequest();
        for (var i = 0; i < 200; i++)
            deep = new TxnRequest { Success = { new RequestOp { RequestTxn = deep } } };
        RequestText.Of(TxnRequest.Descriptor, deep.ToByteArray()).Should().HaveLength(RequestText.CharactersMax + 3);
        RequestText
            .Of(
                RangeRequest.Descriptor,
                new RangeRequest { Key = ByteString.CopyFrom(new byte[1 << 20]) }.ToByteArray()
            )
            .Should()
            .HaveLength(RequestText.CharactersMax + 3);
    }

    [Fact]
    public void Request_ThatIsDamaged_EndsBeforeTheDamage() =>
        RequestText
            .Of(
                PutRequest.Descriptor,
                new PutRequest { Key = _key, Value = _secret }
                    .ToByteArray()
                    .AsSpan(..^1)
            )
            .Should()
            .Be("key:\"k\" ");
}
