namespace KvStore.Architecture.Tests;

/// <summary>
/// Debt is described in the code that it affects, not left as a bare marker (docs/internals/STYLE.md).
/// </summary>
public sealed class UnfinishedWorkTests
{
    [Fact]
    public void ProductFiles_CarryNoUnfinishedWork()
    {
        var marks = new[] { "TO" + "DO", "FIX" + "ME", "HA" + "CK", "NotImplemented" + "Exception" };
        var found =
            from file in Checkout.Sources("src")
            from line in File.ReadLines(file)
            where marks.Any(mark => line.Contains(mark, StringComparison.Ordinal))
            select $"{Path.GetRelativePath(Checkout.Root, file)}: {line.Trim()}";
        found.Should().BeEmpty();
    }
}
