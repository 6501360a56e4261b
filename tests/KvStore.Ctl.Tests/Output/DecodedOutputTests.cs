using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

public sealed class DecodedOutputTests
{
    [Fact]
    public void Json_IsAscii_WithReadableQuotesAndBrackets()
    {
        using var output = new StringWriter();
        ValueDisplay.WriteJson(output, new JsonObject { ["value"] = "<\"\e\u007f\u202e\u00e9\U0001F600>" });
        output.ToString().Should().Be("""{"value":"<\"\u001B\u007F\u202E\u00E9\uD83D\uDE00>"}""" + "\n");
    }

    [Fact]
    public async Task Directory_InPlaceOfASnapshot_IsNamedAsSuch()
    {
        using var folder = new TestFolder();
        var run = new CtlRun();
        (await run.RunAsync("get", "--snapshot", folder.Path, "key")).Should().Be(1);
        run.Errors.Should().StartWith($"Error: open {folder.Path}: is a directory; give a snapshot's file");
    }
}
