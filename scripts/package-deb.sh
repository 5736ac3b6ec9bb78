#!/usr/bin/env bash
# Makes a Debian package from a release archive for this machine. "dotnet cake --target=Release" runs it.
#   scripts/package-deb.sh ARCHIVE VERSION OUTPUT-DIRECTORY
set -euo pipefail
[ $# = 3 ] || { sed -n '2,3s/^# //p' "${BASH_SOURCE[0]}" >&2; exit 2; }
debian=$(cd "$(dirname "${BASH_SOURCE[0]}")/../config/debian" && pwd)
archive=$1 output=$3

# With a tilde, a prerelease sorts before its release.
version=${2/-/\~}
architecture=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files root=$work/root
docs=$root/usr/share/doc/paxosstore
umask 022
mkdir -p "$files" "$docs/examples"
mkdir -p "$root"/usr/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
tar -xzf "$archive" --strip-components=1 -C "$files"

install -D -t "$root/usr/bin" "$files"/{paxosstore,paxosctl}
mkdir -p "$root/usr/lib/paxosstore"
ln -s ../../bin/paxosstore "$root/usr/lib/paxosstore/etcd"
install -D -m 644 -t "$root/lib/systemd/system" "$files"/config/*.service
"$files/paxosctl" completion bash >"$root/usr/share/bash-completion/completions/paxosctl"
"$files/paxosctl" completion zsh >"$root/usr/share/zsh/vendor-completions/_paxosctl"
"$files/paxosctl" completion fish >"$root/usr/share/fish/vendor_completions.d/paxosctl.fish"
install -m 644 "$files/config/paxosstore.conf" "$docs/examples"
install -m 644 "$debian/copyright" "$docs"
install -D -m 644 "$debian/lintian-overrides" "$root/usr/share/lintian/overrides/paxosstore"
gzip -9n <"$files/THIRD-PARTY-NOTICES.txt" >"$docs/THIRD-PARTY-NOTICES.txt.gz"
gzip -9n <"$files/CHANGELOG.md" >"$docs/NEWS.gz"
gzip -9n >"$docs/changelog.gz" <<TEXT
paxosstore ($version) unstable; urgency=medium

  * See NEWS.gz.

 -- $(sed -n 's/^Maintainer: //p' "$debian/control")  $(date --utc --rfc-email --reference "$archive")
TEXT

size=$(du -sk "$root" | cut -f1)
glibc=$(objdump -p "$root"/usr/bin/* | grep -o 'GLIBC_[0-9.]*' | cut -d_ -f2 | sort -V | tail -n 1)
install -D -t "$root/DEBIAN" "$debian"/{preinst,postinst,prerm,postrm}
sed "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@SIZE@/$size/; s/@GLIBC@/$glibc/" "$debian/control" \
  >"$root/DEBIAN/control"
(cd "$root" && find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)

# Some download sites replace a tilde in the name of a file.
dpkg-deb --root-owner-group -Zxz -z2 --build "$root" "$output/paxosstore_$2_$architecture.deb"
