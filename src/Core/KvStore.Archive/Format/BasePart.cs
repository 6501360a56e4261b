using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>The body of a part: versions of keys in the order of their revisions, and then records.</summary>
internal sealed record BasePart(List<ArchivedVersion> Versions, List<ArchivedRecord> Records)
{
    /// <param name="fields">The body.</param>
    /// <param name="last">The last version of the parts before.</param>
    /// <param name="current">The revision of the base.</param>
    public static BasePart Read(BodyReader fields, ref ItemRevision last, Revision current)
    {
        var part = new BasePart([], []);
        while (fields.MoveNext())
        {
            if (fields.Field == BaseManifest.RecordField)
            {
                part.Records.Add(ArchivedRecord.Read(fields.Nested));
                continue;
            }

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
