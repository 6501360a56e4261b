# shellcheck shell=bash
# Part of build.sh: formats the C#, and checks its format. .config/dotnet-tools.json has the version of CSharpier.

csharpier() {
  need_dotnet
  dotnet tool restore >/dev/null || die "the tools in .config/dotnet-tools.json could not be downloaded"
  dotnet csharpier "$@"
}

# The arguments are files and folders, or nothing for all.
format() {
  [ $# != 0 ] || set -- src tests tools
  csharpier format "$@"
}

lint_format() {
  csharpier check src tests tools || die "the files above are not formatted; run './build.sh format'"
  local wide
  wide=$(wide_comments)
  [ -z "$wide" ] || die "these comments are wider than 120 columns; wrap them:"$'\n'"$wide"
  say "the C# is formatted"
}

# CSharpier does not wrap comments. Prints each line of over 120 characters that has a comment, unless it has a link.
wide_comments() {
  local too_wide='(?=.{121})' no_link='(?!.*https?://)' string='"(?:[^"\\]++|\\.)*+"'
  local code="(?:[^\"/]++|$string|/(?!/))*+"
  LC_ALL=C.UTF-8 git grep --untracked -nP "^$too_wide$no_link$code//" -- '*.cs' | cut -d: -f1,2 || true
}
