using System.Globalization;
using System.Runtime.Versioning;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>
/// What a restore leaves beside a member's settings, for the day on which its data directory is lost.
/// </summary>
[SupportedOSPlatform("linux")]
internal sealed class RestoredMachine(ConfigDirectory directory)
{
    private const string StateVariable = "ETCD_INITIAL_CLUSTER_STATE";
    private const int RecordBytesMax = 64;

    private readonly string _record = Path.Join(Path.GetDirectoryName(directory.SettingsPath), "last-restore");

    /// <summary>
    /// The revision of the last restore here. A file that has served once must not serve again after a loss of the
    /// data, because clients have seen later revisions. Null if the record is missing or damaged.
    /// </summary>
    public Revision? LastRestore
    {
        get
        {
            try
            {
                var text = SmallFiles.ReadText(_record, RecordBytesMax);
                return long.TryParse(text, CultureInfo.InvariantCulture, out var last) ? new Revision(last) : null;
            }
            catch (IOException)
            {
                return null;
            }
        }
    }

    /// <summary>
    /// Keeps the member from founding an empty cluster. The state `auto` has rules of its own for that.
    /// </summary>
    public void ForbidFounding()
    {
        if (new MemberSettings(directory.Settings)[StateVariable] is null or "new")
            directory.WriteSettings(directory.Settings.With(StateVariable, "existing"), directory.KeptSettingsPath);
    }

    public void Remember(Revision restored)
    {
        if (LastRestore is not { } last || last < restored)
            SmallFiles.Replace(_record, $"{restored}\n", SmallFiles.Private, owner: null);
    }
}
