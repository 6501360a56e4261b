using KvStore.Api;

namespace KvStore.Server.Tests;

public sealed class TopSettingsTests
{
    [Fact]
    public void Recording_IsOnUnlessTheBufferIsZero() =>
        (Read(), Read("--top-buffer-bytes=0")).Should().Be((new TopOptions(), new TopOptions { BufferBytes = 0 }));

    [Theory]
    [InlineData("top-buffer-bytes", "8")]
    [InlineData("top-buffer-bytes", "4294967296")]
    [InlineData("metrics-prefix-depth", "-1")]
    [InlineData("metrics-prefix-delimiter", "")]
    public void Value_OutsideItsLimits_IsRefused(string flag, string value) =>
        Invoking(() => Read($"--{flag}={value}"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .WithMessage($"*{flag}: must *");

    private static TopOptions Read(params string[] words) =>
        ServerOptionsReader.Read(Settings.Join(ServerCommandLine.Read(words), new Dictionary<string, string>())).Top;
}
