# Packs an older program with the other files of a release archive as version 0.0.1, from
# which a test can upgrade:
#   older.sh ARCHIVE PACKAGE PROGRAM
set -euo pipefail
nfpm=$(grep -o 'github.com/goreleaser/nfpm[^ ]*' release/build.sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tar -xzf "$1" --strip-components=1 -C "$work"
cp release/* "$work"
cd "$work"
sed -i '/^changelog:/d' nfpm.yaml
cp "$3" lp2pnode
ARCH=amd64 VERSION=0.0.1 go run "$nfpm" package -t "$2"
