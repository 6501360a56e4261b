using KvStore.Client.Extensions;

namespace KvStore.Client.Tests;

/// <summary>Applications log their options, so the text must contain no secret.</summary>
public sealed class PrintedOptionsTests
{
    [Fact]
    public void Options_WithPasswordAndToken_PrintNeither()
    {
        var options = new KvClientOptions
        {
            Endpoints = [],
            User = "ada",
            Password = "secret-1",
            Token = "secret-2",
        };
        options
            .ToString()
            .Should()
            .StartWith("KvClientOptions { ")
            .And.Contain("User = ada, Password = ***, Token = ***, CallTimeout = 00:00:30");
        new KvStoreConfigurationOptions { Client = options }
            .ToString()
            .Should()
            .NotContain("secret");
        (options with { Password = null, Token = null }).ToString().Should().Contain("Password = , Token = ,");
    }
}
