using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// One piece of a base: versions of keys in the order of their revisions, and then leases, users and other records.
/// </summary>
internal sealed record BasePart(List<ArchivedVersion> Versions, List<ArchivedRecord> Records)
{
    /// <summary>
    /// Decodes a part. Its versions must come after <paramref name="last"/>, the last version of the earlier parts, and
    /// not after the base's revision <paramref name="current"/>.
    /// </summary>
    public static BasePart Read(BodyReader fields, ref ItemRevision last, Revision current)
    {
        var part = new BasePart([], []);
        while (fields.MoveNext(lastKnown: ArchivedRecord.SettingsField))
        {
            if (fields.Field is BaseManifest.RecordField or ArchivedRecord.SettingsField)
            {
                part.Records.Add(ArchivedRecord.Read(fields.Nested));
                continue;
            }

            if (fields.Field >= BodyReader.FirstNoteField)
                continue;
            var version =
                fields.Field == BaseManifest.VersionField
                    ? ArchivedVersion.Read(fields.Nested)
                    : throw fields.Unknown();
            if (version.Revision <= last || version.Revision.Main > current)
                throw fields.Invalid("its revisions are out of order");
            last = version.Revision;
            part.Versions.Add(version);
        }

        return part;
    }
}
