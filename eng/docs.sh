# shellcheck shell=bash
# Part of build.sh: makes the site from the Markdown files of the repository and the comments of the .NET client (ADR 0065).

# eng/site/template replaces docfx's search worker. After a change of this version, try the search.
readonly DOCFX_VERSION=2.81.0
readonly DOCFX="$CACHE/docfx-$DOCFX_VERSION/docfx"
readonly SITE="$CACHE/site"

# $1 = `serve`, or nothing
docs() {
  local source="$CACHE/site-source" page
  [[ "$*" =~ ^(serve)?$ ]] || die "give 'docs' or 'docs serve', not 'docs $*'"
  need_dotnet
  need_program jq "for the index of the site's search"
  git rev-parse --git-dir >/dev/null 2>&1 || die "'docs' needs a git clone"
  [ -x "$DOCFX" ] || dotnet tool install docfx --version "$DOCFX_VERSION" --tool-path "${DOCFX%/*}" >&2 || die "docfx could not be installed"
  rm -rf "$source" "$SITE"
  mkdir -p "$source"
  cp -r docs eng/site/* "$source"
  eng/moved-pages.sh "$source/docs"
  cp src/Apps/KvStore.Ctl/Console/Page/icon.svg "$source"
  while IFS= read -r page; do
    [ ! -e "$page" ] || stage_page "$page" "$source"
  done < <(git ls-files --cached --others --exclude-standard '*.md' ':!eng/site')
  stage_libraries "$source/libraries"
  say "making the site"
  "$DOCFX" "$source/docfx.json" --output "$SITE" --warningsAsErrors --logLevel warning >&2 || die "the site has the faults above"
  find "$SITE" -name '*.map' -delete
  index_sections >"$SITE/index.json"
  say "the site is in .cache/site"
  [ -z "${1:-}" ] || exec "$DOCFX" serve "$SITE" --hostname 127.0.0.1
}

# Copies a page. Each source file or folder that it links to becomes a page, too, so the site needs no host of the repository.
# A link to nothing stays as it is, and docfx reports it.
# $1 = the page, $2 = the folder that docfx reads
stage_page() {
  local page=$1 source=$2 text link target
  text=$(<"$page")
  while IFS= read -r link; do
    target=$(realpath -m --relative-to=. "$(dirname "$page")/$link")
    [ -e "$target" ] || continue
    mkdir -p "$source/$(dirname "$target")"
    show_source "$target" >"$source/$target.source.md"
    text=${text//"]($link)"/"](${link%/}.source.md)"}
  done < <(grep -oP '\]\(\K[^):#\s]+(?<!\.md|\.png|\.svg)(?=\))' "$page" | sort -u)
  mkdir -p "$source/$(dirname "$page")"
  printf '%s\n' "$text" >"$source/$page"
}

# Prints a file, or the names in a folder, as a page.
show_source() {
  # Longer than any fence in a file.
  local fence='``````'
  printf '# %s\n\n' "$1"
  if [ -d "$1" ]; then printf '%s\n%s\n%s\n' "${fence}text" "$(git -C "$1" ls-files)" "$fence"
  else printf '%s\n%s\n%s\n' "$fence${1##*.}" "$(<"$1")" "$fence"
  fi
}

# docfx reads the compiled libraries and their comments. These four reference the others. $1 = a folder for them
stage_libraries() {
  local library log="$CACHE/site-build.log"
  say "building the .NET packages"
  mkdir -p "$1"
  for library in KvStore.Client.DataProtection KvStore.TestServer KvStore.Aspire.Client KvStore.Aspire.Hosting; do
    sdk build "src/Client/$library" --artifacts-path "$CACHE/site-build" -p:RunAnalyzers=false -p:CopyLocalLockFileAssemblies=true >"$log" 2>&1 ||
      { cat "$log" >&2; die "the build failed"; }
    cp "$CACHE/site-build/bin/$library/release/"*.{dll,xml} "$1"
  done
}

# The index of the search has the manual and the API reference. Pages for contributors would bury the answers.
index_sections() (
  cd "$SITE" || exit
  find docs api -name '*.html' ! -name toc.html ! -name '*.source.html' ! -path 'docs/internals/*' -print0 | sort -z |
    xargs -0 grep -H '' | jq --null-input --raw-input --compact-output --from-file "$OLDPWD/eng/site/sections.jq"
)
