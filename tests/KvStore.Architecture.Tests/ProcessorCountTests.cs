namespace KvStore.Architecture.Tests;

/// <summary>A count that followed the host's processors directly would escape the cap of ADR 0081.</summary>
public sealed class ProcessorCountTests
{
    [Fact]
    public void Server_ReadsTheProcessorCount_OnlyWhereItIsCapped()
    {
        var readers = Checkout
            .Sources("src/Core", "src/Edge", "src/Apps/KvStore.Server")
            .Where(static file => File.ReadAllText(file).Contains(".ProcessorCount", StringComparison.Ordinal));

        readers.Select(Path.GetFileName).Should().Equal("Processors.cs");
    }
}
