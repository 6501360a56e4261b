using System.Reflection.PortableExecutable;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Checks the published kvctl executable, which the other process tests start.</summary>
[Trait("Tier", "e2e")]
public sealed class PublishedTests
{
    /// <summary>
    /// Checks for ahead-of-time compilation instead of measuring the startup time, which depends on the machine.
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
