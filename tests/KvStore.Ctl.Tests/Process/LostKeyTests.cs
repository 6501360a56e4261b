using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>`lock` and `elect` end when their key is deleted, although their lease lives on.</summary>
[Trait("Tier", "e2e")]
public sealed class LostKeyTests(OneMember member)
{
    [Theory]
    [InlineData("lock", "--ttl=600", "Error: session expired\n")]
    [InlineData("elect", "me", "Error: elect: session expired\n")]
    public async Task Holder_WhoseKeyIsDeleted_EndsWithAnError(string command, string argument, string error)
    {
        var name = Guid.NewGuid().ToString("N");
        using var client = Consultation.ClientOf(member.Server);
        using var holder = Kvctl.Plain.Start([.. CtlWords.At(member.Endpoint), command, name, argument]);
        await holder.UntilPrintedAsync(name + "/");

        await client.Kv.DeleteAsync(KeyRange.Prefix(name + "/"));

        await holder.WaitForExitAsync(TimeSpan.FromMinutes(1));
        (holder.ExitCode, holder.Errors).Should().Be((1, error));
    }
}
