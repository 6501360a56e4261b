using static KvStore.Decoding.Tests.Samples;
using static KvStore.Testing.KubernetesSamples;

namespace KvStore.Decoding.Tests;

public sealed class SecretDataTests
{
    private const string Key = "/registry/secrets/shop/token";

    [Fact]
    public void Secret_ShowsSizesInPlaceOfDataAndOfItsLastAppliedCopy()
    {
        var value = Decode(Secret());
        value.SecretsHidden.Should().BeTrue();
        value
            .ToYaml()
            .Should()
            .Be(
                """
                apiVersion: v1
                data:
                  password: '<hidden: 21 bytes>'
                kind: Secret
                metadata:
                  annotations:
                    kubectl.kubernetes.io/last-applied-configuration: '<hidden: 51 bytes>'
                    team: blue
                  name: token
                  namespace: shop
                type: Opaque

                """
            );
    }

    [Fact]
    public void Secret_IsShownWhenAskedFor()
    {
        var value = Decode(Secret(), Key, showSecrets: true);
        value.SecretsHidden.Should().BeFalse();
        value.ToJson().Should().Contain(PasswordBase64).And.Contain(Password);
        Decode(Secret()[..^9], Key, showSecrets: true).Printed().Should().Contain("00000010");
    }

    [Fact]
    public void ChangeOfData_IsReportedWithoutTheData() =>
        Changes(Decode(Secret("one")), Decode(Secret("two")))
            .Should()
            .Equal(
                "Changed data.password: <hidden: 3 bytes> > <hidden: 3 bytes>",
                "Changed metadata.annotations[\"kubectl.kubernetes.io/last-applied-configuration\"]: <hidden: 33 bytes> > <hidden: 33 bytes>"
            );

    [Fact]
    public void SecretWithinAnotherObject_IsHidden_AndAReferenceIsNot()
    {
        var value = Decode([
            .. """{"apiVersion":"x/v1","kind":"Bundle","ref":{"kind":"Secret","name":"a"},"items":["""u8,
            .. JsonSecret(),
            .. ","u8,
            .. JsonSecret(),
            .. "]}"u8,
        ]);
        value.SecretsHidden.Should().BeTrue();
        value.ToYaml().Should().Contain("name: a\n").And.NotContain(PasswordBase64);
    }

    [Theory]
    [InlineData("apiVersion: v1\nkind: Secret\nstringData:\n  password: hunter2\n", true)]
    [InlineData("""{"data":{"password":"hunter2"},"kind":"Secret"}""", true)]
    [InlineData("""{"manifest":"kind: \"Secret\"\ndata:\n  password: hunter2\n"}""", true)]
    [InlineData("""{"metadata":{},"ref":{"kind":"Secret","name":"hunter2"}}""", false)]
    public void SecretAsTextWithinAnotherObject_IsHidden_AndAReferenceIsNot(string manifest, bool isHidden)
    {
        foreach (
            var stored in new[]
            {
                ConfigMap("manifest", manifest),
                Utf8($"[{System.Text.Json.JsonSerializer.Serialize(manifest)}]"),
            }
        )
        {
            var value = Decode(stored);
            (value.SecretsHidden, value.Printed().Contains("hunter2", StringComparison.Ordinal))
                .Should()
                .Be((isHidden, !isHidden));
            Decode(stored, showSecrets: true).Printed().Should().Contain("hunter2");
        }
    }

    [Theory]
    [InlineData("/registry/secrets/shop/token", true)]
    [InlineData("/kubernetes.io/secrets/secrets/secrets", true)]
    [InlineData("/registry/configmaps/secrets/token", false)]
    [InlineData("", false)]
    public void UnreadableValue_IsHiddenByItsKey(string key, bool isHidden) =>
        Decode(Utf8(Password), key)
            .Printed()
            .Should()
            .Be(isHidden ? "# 21 bytes, hidden: it may be a Secret\n" : Password + "\n");

    [Fact]
    public void DamagedKind_UnderAnotherKey_IsKnownByTheCopyInItsAnnotation()
    {
        static string Field(int number, string content) =>
            $"{(char)((number << 3) | 2)}{(char)content.Length}{content}";
        var copy = Field(12, Field(1, "copy") + Field(2, """{"kind":"Secret","data":{}}"""));
        var stored =
            "k8s\0"
            + Field(1, Field(1, "v1") + Field(2, "Secreu"))
            + Field(2, Field(1, copy) + Field(2, Field(1, "pw") + Field(2, Password)));
        Decode(Utf8(stored)).Printed().Should().Contain("kind: Secreu").And.NotContain(Password);
    }

    [Fact]
    public void EveryCut_IsHidden_EvenWithoutTheKey()
    {
        foreach (var secret in Secrets())
        {
            for (var length = 0; length <= secret.Length; length++)
                ShouldHide(secret[..length], secret, key: "");
        }
    }

    [Fact]
    public void EveryDamagedByte_LeavesTheDataHidden()
    {
        foreach (var secret in Secrets())
        {
            for (var place = 0; place < secret.Length; place++)
            {
                // Flips each bit of the byte, and also adds amounts that make a length field swallow the next field.
                foreach (
                    var other in Enumerable
                        .Range(0, 8)
                        .Select(bit => secret[place] ^ (1 << bit))
                        .Concat([secret[place] + 23, secret[place] + 53])
                )
                    ShouldHide([.. secret[..place], (byte)other, .. secret[(place + 1)..]], secret, Key);
            }
        }
    }

    private static byte[][] Secrets() => [Secret(), JsonSecret(), Cbor("Secret", "data", Password)];

    private static void ShouldHide(byte[] damaged, byte[] whole, string key)
    {
        var value = Decode(damaged, key).WithManagedFields();
        var shown =
            value.Printed()
            + value.ToJson()
            + value.ToJsonNode()
            + value.Summary
            + string.Concat(Changes(Decode(whole, key), value));
        // A hex dump breaks its lines after 16 bytes, so a leak would leave at least one of these short parts intact.
        string[] parts =
        [
            "correct",
            "-horse-",
            "battery",
            PasswordBase64[..8],
            PasswordBase64[8..16],
            PasswordBase64[16..24],
        ];
        Assert.False(parts.Any(part => shown.Contains(part, StringComparison.Ordinal)), shown);
    }
}
