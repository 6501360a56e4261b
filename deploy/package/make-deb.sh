#!/usr/bin/env bash
# Makes FOLDER/kvstore_VERSION_ARCHITECTURE.deb and prints its path. Needs no root.
#
#   make-deb.sh PROGRAMS VERSION FOLDER
#
# PROGRAMS is a folder with the native kvstore and kvctl and their libraries. Tests set DEB_COMPRESSION=none, which is faster.
set -euo pipefail
[ $# = 3 ] || { echo "usage: make-deb.sh PROGRAMS VERSION FOLDER" >&2; exit 2; }
programs=$1 version=$2 folder=$3
here=$(dirname "${BASH_SOURCE[0]}")
. "$here/target.sh"
dpkg --validate-version -- "$version"
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

"$here/make-tree.sh" "$programs" "$version" "$work/usr" /usr
mv "$work/usr/share/doc/kvstore/LICENSE" "$work/usr/share/doc/kvstore/copyright"

architecture=$(debian_architecture)
# The newest symbol that the programs use depends on the machine that linked them.
glibc=$(objdump -p "$programs"/{kvstore,kvctl,*.so} | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -1)
mkdir -p "$work/DEBIAN" "$folder"
# For apt, a version before a release has a tilde where NuGet has a hyphen.
sed "s/@VERSION@/${version/-/\~}/; s/@ARCHITECTURE@/$architecture/; s/@GLIBC@/$glibc/; s/@SIZE@/$(du -sk --apparent-size "$work/usr" | cut -f1)/" \
  "$here/debian/control" >"$work/DEBIAN/control"
install -m 755 "$here"/debian/{postinst,prerm,postrm} "$work/DEBIAN"
install -m 644 "$here/debian/templates" "$work/DEBIAN"
(cd "$work" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)

package="$folder/kvstore_${version}_$architecture.deb"
dpkg-deb --root-owner-group "-Z${DEB_COMPRESSION:-xz}" --build "$work" "$package" >/dev/null
echo "$package"
