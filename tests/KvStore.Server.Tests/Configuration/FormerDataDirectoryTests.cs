using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// An earlier release misread some configuration files, and so chose another data directory. The member must find that
/// data or say where it is.
/// </summary>
public sealed class FormerDataDirectoryTests : IDisposable
{
    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("name: {0}/m1\nData-Dir: {0}/new\n", "m1.etcd")]
    [InlineData("{{\"name\": \"x\",\n \"data-dir\": \"{0}/old\", \n \"DATA-DIR\": \"{0}/old\"}}", "old")]
    [InlineData("{{\"name\":\"{0}/m1\",\"Data-Dir\":\"{0}/new\"}}", "m1.etcd")]
    [InlineData("{{\"log-level\":\"warn\",\"data-dir\":\"{0}/old\",\"name\":\"x\"}}", "old")]
    [InlineData("data-dir: {0}/M\u00fcller\n", "M\ufffdller")]
    public void DataWhereTheFormerVersionPutThem_AreNamed(string file, string former)
    {
        var path = Save(file);
        var isSame = former == "old";
        if (!isSame)
            Read(path);
        Directory.CreateDirectory(_folder.Combine(former + "/member"));
        if (isSame)
            Read(path);
        else
            Invoking(() => Read(path))
                .Should()
                .ThrowExactly<ConfigurationException>()
                .Which.Message.Should()
                .Contain($"this member's data is in {_folder.Combine(former)},");
    }

    /// <summary>Once the operator has moved the data, the old directory no longer causes an error.</summary>
    [Fact]
    public void DataInBothPlaces_TheOneInTheFileCounts()
    {
        var path = Save("name: {0}/m1\nData-Dir: {0}/new\n");
        Directory.CreateDirectory(_folder.Combine("m1.etcd/member"));
        Directory.CreateDirectory(_folder.Combine("new/member"));
        Read(path).DataDirectory.Should().Be(_folder.Combine("new"));
    }

    private string Save(string file)
    {
        var path = _folder.Combine("etcd.conf.yml");
        File.WriteAllBytes(
            path,
            Encoding.UTF8.GetBytes(string.Format(System.Globalization.CultureInfo.InvariantCulture, file, _folder.Path))
        );
        return path;
    }

    private static ServerOptions Read(string path) =>
        ServerOptionsReader.Read(
            Settings.Join(ServerCommandLine.Read(["--config-file", path]), new Dictionary<string, string>())
        );
}
