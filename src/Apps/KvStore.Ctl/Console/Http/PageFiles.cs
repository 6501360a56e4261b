using System.Net;

namespace KvStore.Ctl;

/// <summary>
/// The files of Console/Page, which are embedded in the program. They contain no data of the cluster, so they need no
/// token.
/// </summary>
internal static class PageFiles
{
    public static (string Type, byte[] Content) Read(string path)
    {
        var name = path == "/" ? "/index.html" : path;
        using var file = typeof(PageFiles).Assembly.GetManifestResourceStream("console" + name)
            ?? throw new ConsoleException(HttpStatusCode.NotFound, "file not found");
        var content = new byte[file.Length];
        file.ReadExactly(content);
        var type = Path.GetExtension(name) switch
        {
            ".html" => "text/html",
            ".css" => "text/css",
            ".svg" => "image/svg+xml",
            _ => "text/javascript",
        };
        return (type + "; charset=utf-8", content);
    }
}
