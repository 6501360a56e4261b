using System.Text.Json.Serialization;

namespace KvStore.Client.Tests;

/// <summary>Tests storing objects as JSON values, with source-generated serializer metadata.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed partial class JsonValueTests(Members members)
{
    [Fact]
    public async Task Object_IsStoredAsPlainJson_AndReadWithItsRevision()
    {
        using var scratch = new Scratch(members, Members.Ours);
        var kv = scratch.Client.Kv;
        (await kv.GetJsonAsync("user", Json.Default.User)).Should().BeNull();
        var put = await kv.PutJsonAsync("user", new User("Ada", 36), Json.Default.User);
        var (user, entry) = (await kv.GetJsonAsync("user", Json.Default.User))!;
        (user, entry.ModRevision, entry.Value.ToString())
            .Should()
            .Be((new User("Ada", 36), put.Revision, """{"Name":"Ada","Age":36}"""));
        await Awaiting(() => kv.PutJsonAsync("user", null!, Json.Default.User))
            .Should()
            .ThrowExactlyAsync<ArgumentNullException>();
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("[1]")]
    [InlineData("""{"Age":"old"}""")]
    public async Task InvalidValue_NamesKeyAndType(string value)
    {
        using var scratch = new Scratch(members, Members.Ours);
        await scratch.Client.Kv.PutAsync("user", value);
        await Awaiting(() => scratch.Client.Kv.GetJsonAsync("user", Json.Default.User))
            .Should()
            .ThrowExactlyAsync<KvValueException>()
            .WithMessage("the value of key \"user\" is not valid JSON for User: *");
    }

    [Fact]
    public async Task AbstractType_WithoutItsDiscriminator_NamesKeyAndType()
    {
        using var scratch = new Scratch(members, Members.Ours);
        await scratch.Client.Kv.PutAsync("shape", "{}");
        await Awaiting(() => scratch.Client.Kv.GetJsonAsync("shape", Json.Default.Shape))
            .Should()
            .ThrowExactlyAsync<KvValueException>()
            .WithMessage("the value of key \"shape\" is not valid JSON for Shape: *");
    }

    [JsonDerivedType(typeof(Circle), "circle")]
    internal abstract record Shape;

    internal sealed record Circle : Shape;

    internal sealed record User(string Name, int Age);

    [JsonSerializable(typeof(Shape))]
    [JsonSerializable(typeof(User))]
    internal sealed partial class Json : JsonSerializerContext;
}
