# Makes the index of the search: one entry for each section of the manual, and one for each type of the API reference.
# The input is the site's HTML as `grep -H` prints it: the file's name, a colon, and a line.

def before($mark): split($mark)[0] // "";
def after($mark): split($mark)[1:] | join($mark);
def words: [split("<")[] | split(">")[-1] // ""] | join("") | split("\n") | join(" ") | [split(" ")[] | select(. != "")] | join(" ")
  | reduce (["&lt;", "<"], ["&gt;", ">"], ["&quot;", "\""], ["&#39;", "'"], ["&amp;", "&"]) as [$entity, $sign] (.; split($entity) | join($sign));

def entries($file):
  (after("<h1") | before("</h1>") | after(">") | words) as $page
  | (after("</h1>") | if $file | startswith("api/") then [.] else split("<h3 id=\"") | join("<h2 id=\"") | split("<h2 id=\"") end) as $parts
  # Such a page only leads from a path that a release printed to the new place.
  | select($page != "Moved")
  | {href: $file, title: $page, summary: ($parts[0] | words)},
    ($parts[1:][] | split("</h3>") | join("</h2>")
      | {href: "\($file)#\(before("\""))", title: "\(before("</h2>") | after(">") | words) · \($page)", summary: (after("</h2>") | words)});

[inputs | {file: before(":"), line: after(":")}] | group_by(.file)
| map(.[0].file as $file | map(.line) | join("\n") | after("<article") | before("</article>") | entries($file))
