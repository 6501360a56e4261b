using System.Reflection;
using KvStore.Protocol;

namespace KvStore.StateMachine.Tests;

/// <summary>Compares the table of errors with a list taken from etcd, to find missing or mistyped texts.</summary>
public sealed class EtcdErrorsTests
{
    // etcd's server sends these errors with the code Unknown, although etcd's own table gives them other codes.
    private static readonly string[] _sentAsUnknown =
    [
        "etcdserver: re-configuration failed due to not enough started members",
        "etcdserver: too many requests",
    ];

    public static TheoryData<string, string> Table
    {
        get
        {
            var rows = new TheoryData<string, string>();
            foreach (
                var line in File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "testdata", "etcd-errors.txt"))
                    .Where(line => line[0] != '#')
            )
                rows.Add(line.Split('|')[0], line.Split('|')[1]);
            return rows;
        }
    }

    [Theory]
    [MemberData(nameof(Table))]
    public void EveryErrorOfEtcd_IsInTheTable_WithItsCode(string code, string text)
    {
        var error = All().Should().ContainSingle(error => error.Text == text).Which;
        error.Code.Should().Be(_sentAsUnknown.Contains(text) ? GrpcCode.Unknown : Enum.Parse<GrpcCode>(code));
    }

    [Fact]
    public void Table_IsWhole() => Table.Count.Should().Be(63);

    [Fact]
    public void NoTextTwice() => All().Select(error => error.Text).Distinct().Should().HaveCount(All().Count);

    private static List<EtcdError> All() =>
        [
            .. typeof(EtcdErrors)
                .GetFields(BindingFlags.Public | BindingFlags.Static)
                .Select(field => (EtcdError)field.GetValue(null)!),
        ];
}
