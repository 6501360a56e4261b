using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Readers paste the guide into a shell without <c>set -e</c>. Here the programs that change something are stand-ins that note their calls.</summary>
public sealed class PastedGuideTests : IDisposable
{
    /// <summary>Change number FAILING fails. Questions get fixed answers. A member with the setting TYPO does not start.</summary>
    private const string StandIns = """
        MEMBERS='1 2' NEW=3 OLD=4 GONE='1 2' SURVIVOR=1 FULL=1 TARGET=3.6.0 ROOT_PASSWORD=p PACKAGE=new.deb BACKUP=b.db
        change() { echo "${*//$'\n'/ }" >> calls; goes_on; }
        goes_on() { local made; mapfile made < calls; [ "${#made[@]}" != "$FAILING" ]; }
        for tool in scp apt-get dpkg-deb cp rm systemctl systemd-run etcdutl /usr/share/kvstore/{make-certs,backup}.sh; do
          eval "$tool() { change $tool \"\$@\"; }"
        done
        ssh() {
          case $* in
            *'systemctl show kvstore'*) return 1 ;;
            *'cat >> '*) read -r setting; echo "$setting" > setting ;;
            *'.before /'*) : > setting ;;
          esac
          change ssh "$@"
        }
        curl() { [ "$(< setting)" != TYPO ]; }
        kvctl() {
          case $* in
            'member list -w fields') printf '%s\n' '"ID" : 7' '"Name" : "member1"' ;;
            'member list'* | get*) ;;
            'alarm list') echo 'memberID:7 alarm:CORRUPT' ;;
            'member add'* | 'member replace'*) change kvctl "$@" && echo ETCD_INITIAL_CLUSTER_STATE=existing ;;
            'snapshot status'*) change kvctl "$@" && echo 'abcd, 5, 1, 1 kB' ;;
            'user add'* | 'user passwd'*) read -r; change kvctl "$@" ;;
            *) change kvctl "$@" ;;
          esac
        }
        at_etcd() { change at_etcd "$@"; }; compare() { change compare; }; catch_up() { change catch_up; }; no_leases() { change no_leases; }
        openssl() { [ "$1" = rand ] || cat; echo does match; }
        sleep() { :; }; kill() { goes_on; }

        """;

    private static readonly string[] NotPasted = ["settings", "etcd-settings", "backup-cron", "health", "slow-disk"];

    private readonly TestFolder _folder = new();

    public static TheoryData<string> Blocks => [.. OperationsGuide.Blocks.Select(block => block.Key).Except(NotPasted)];

    [Theory]
    [MemberData(nameof(Blocks))]
    public async Task Block_WhenACommandFails_ChangesNothingMoreAndFails(string name)
    {
        var block = OperationsGuide.Block(name);
        var whole = await PasteAsync(block, failing: 0);
        whole.ExitCode.Should().Be(0, whole.Errors);
        whole.Calls.Should().NotBeEmpty();
        for (var failing = 1; failing <= whole.Calls.Length; failing++)
        {
            var cut = await PasteAsync(block, failing);
            cut.Calls.Skip(failing).Where(call => !IsUndoing(call)).Should().BeEmpty("{0} has failed", whole.Calls[failing - 1]);
            cut.ExitCode.Should().NotBe(0, whole.Calls[failing - 1]);
        }

        // A forced start always removes its flag, and set_flags starts a member again with its old settings.
        bool IsUndoing(string call) => Has(call, "sed -i /ETCD_FORCE_NEW_CLUSTER/d")
            || (Has(block, "set_flags") && (Has(call, " mv ") || Has(call, "systemctl start")));

        static bool Has(string text, string part) => text.Contains(part, StringComparison.Ordinal);
    }

    [Fact]
    public async Task SetFlags_WithATypo_StopsAtTheFirstMember_AndStartsItAsBefore()
    {
        var (exitCode, calls, _) = await PasteAsync("set_flags TYPO", failing: 0);
        exitCode.Should().Be(1);
        calls.Should().AllSatisfy(call => call.Should().Contain("root@10.0.0.1 "));
        calls[^2].Should().EndWith("mv /etc/kvstore/kvstore.env.before /etc/kvstore/kvstore.env");
        calls[^1].Should().EndWith("systemctl start --no-block kvstore");
        (await File.ReadAllTextAsync(_folder.Combine("member.env"))).Should().BeEmpty();
    }

    [Fact]
    public async Task Block_ThatChangesTheMembers_LeavesThemInTheShell() =>
        (await PasteAsync(OperationsGuide.Block("add-members") + "echo $MEMBERS >&2", failing: 0)).Errors.Should().Be("1 2 3\n");

    public void Dispose() => _folder.Dispose();

    private async Task<(int ExitCode, string[] Calls, string Errors)> PasteAsync(string block, int failing)
    {
        await File.WriteAllTextAsync(_folder.Combine("settings.sh"), OperationsGuide.Block("settings"));
        var result = await ChildProcess.RunAsync("bash", ["-c", $$$"""
            cd '{{{_folder.Path}}}' || exit
            [ -d backups ] || mkdir certs{,-before,-next} backups
            for file in calls setting member.env b.db backups/b.db certs{,-before,-next}/{ca.crt,member{1,2,3}.{key,crt}}; do : > $file; done
            . ./settings.sh
            {{{OperationsGuide.Block("etcd-settings")}}}
            {{{StandIns}}}
            FAILING={{{failing}}}
            {{{block}}}
            """]);
        return (result.ExitCode, await File.ReadAllLinesAsync(_folder.Combine("calls")), result.Errors);
    }
}
