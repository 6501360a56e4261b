using System.Reflection.PortableExecutable;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>The program as it is handed out; the other tests start it.</summary>
[Trait("Tier", "e2e")]
public sealed class PublishedTests
{
    /// <summary>
    /// Code compiled ahead of time is what makes a command start fast; the time itself is the machine's.
    /// </summary>
    [Fact]
    public void Program_IsCompiledAheadOfTime()
    {
        var program = Path.Combine(Checkout.Root, ".cache/kvctl/kvctl");
        File.Exists(program).Should().BeTrue("./build.sh build makes it");
        // A native program is one file. On a machine without a linker, the build makes an assembly with both native and
        // .NET code.
        var assembly = program + ".dll";
        if (File.Exists(assembly))
        {
            using var file = new PEReader(File.OpenRead(assembly));
            file.PEHeaders.CorHeader!.ManagedNativeHeaderDirectory.Size.Should().NotBe(0);
        }
        else
        {
            new FileInfo(program)
                .Length.Should()
                .BeGreaterThan(1 << 20, "a program that only starts the runtime is small");
        }
    }
}
