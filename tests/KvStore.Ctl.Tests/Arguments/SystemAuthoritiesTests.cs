namespace KvStore.Ctl.Tests;

public sealed class SystemAuthoritiesTests
{
    [Theory]
    [InlineData("get key", false)]
    [InlineData("get key --cacert ca.crt", true)]
    [InlineData("get key --insecure-skip-tls-verify", true)]
    [InlineData("archive revert s3://bucket/prefix --cacert ca.crt", false)]
    [InlineData("member recover --cacert ca.crt", false)]
    [InlineData("make-mirror target --cacert ca.crt", false)]
    [InlineData("make-mirror target --dest-cacert ca.crt", false)]
    [InlineData("make-mirror target --cacert ca.crt --dest-cacert ca.crt", true)]
    [InlineData("member install file", true)]
    public void Command_DoesWithoutThem_OnlyIfEachConnectionDoes(string command, bool areNeedless)
    {
        using var call = new CtlRun().Parse(command.Split(' '));
        SystemAuthorities.AreNeedless(call.Line, call.Command.NeedsCluster).Should().Be(areNeedless);
    }
}
