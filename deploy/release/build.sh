#!/usr/bin/env bash
# Builds the archives and packages of a release into dist/, for all targets or for those named:
#   deploy/release/build.sh [linux/amd64 ...]
# It needs Linux, Go and Git. Two builds of one commit with the same tools are equal byte for byte.
# OUT names another directory.
set -euo pipefail
umask 022
export LC_ALL=C.UTF-8 TZ=UTC
cd "$(dirname "$0")/../.."
[ $# != 0 ] || set -- linux/amd64 linux/arm64 linux/armv7 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

mkdir -p "${OUT:=dist}"
OUT=$(cd "$OUT" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The version is the newest one in the changelog. Without its tag, the commit follows.
VERSION=$(sed -nE 's/^## \[([0-9]+\.[0-9]+\.[0-9]+)\].*/\1/p' CHANGELOG.md | head -n 1)
commit=$(git describe --always --abbrev=12 --exclude '*' --dirty=.changed)
[[ $commit != *.changed && $(git tag --points-at HEAD --list "v$VERSION") ]] || VERSION=$VERSION-dev.g$commit
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
date=$(date -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
export VERSION SOURCE_DATE_EPOCH

# compile GOOS GOARCH FILE
compile() {
	# What Go itself writes about Git depends on the kind of clone.
	GOFLAGS='' CGO_ENABLED=0 GOOS=$1 GOARCH=${2%v7} GOARM=7 GOAMD64=v1 go build -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.release=$VERSION -X main.releaseCommit=$(git rev-parse HEAD) -X main.releaseDate=$date" -o "$3" ./cmd/lp2pnode
}

# manual [COMMAND...] turns the help of a command and of those below it into a section of the manual.
manual() {
	local help sub
	help=$(program help "$@")
	printf '.SH lp2pnode %s\n' "$*"
	# Lines such as "  --name VALUE   meaning" become items, other indented lines examples.
	sed -E "s/\\\\/\\\\e/g; s/-/\\\\-/g; s/^([.'])/\\\\\&\1/" <<<"$help" |
		sed -E 's/^$/.PP/; s/^ +(\S.*\S)  +(\S.*)$/.TP\n\1\n\2/; t; s/^ +(.*)$/.RS\n.nf\n\1\n.fi\n.RE/'
	[[ $help == *" [command]"$'\n'* ]] || return 0
	for sub in $(program __complete "$@" "" 2>/dev/null | sed -n 's/\t.*//p'); do
		[ "$sub" = help ] || manual "$@" "$sub"
	done
}

# The same files for every target: the program of this machine writes the manual and the completions.
compile "$(go env GOHOSTOS)" "$(go env GOHOSTARCH)" "$work/lp2pnode"
program() { env -i HOME='~' "$work/lp2pnode" "$@"; }
mkdir "$work/completions"
for shell in bash zsh fish powershell; do program completion $shell >"$work/completions/$shell"; done
{
	printf '.TH LP2PNODE 1 %s "lp2pnode %s"\n.SH NAME\nlp2pnode \\- a node of a shared, tamper-evident ledger\n' "${date%T*}" "$VERSION"
	manual
} | gzip -9n >"$work/lp2pnode.1.gz"
install -m 644 deploy/release/* deploy/*.service LICENSE "$work"
cat >"$work/changelog.yaml" <<END
- semver: "${VERSION/-/\~}-1"
  date: $date
  packager: lp2pnode <lp2pnode@users.noreply.github.com>
  deb: {urgency: medium, distributions: [stable]}
  changes: [{note: "See https://github.com/lp2pnode/lp2pnode/releases"}]
END

built=()
for target; do
	os=${target%/*} arch=${target#*/}
	name=lp2pnode-$VERSION-$os-$arch
	binary=$work/lp2pnode format=tar.gz
	[ "$os" != windows ] || binary=$binary.exe format=zip
	compile "$os" "$arch" "$binary"

	# What is in the binary: a list for scanners (CycloneDX), and the licences.
	go version -m "$binary" | awk -v version="$VERSION" -v date="$date" '
		function part(type, name, version) {
			return sprintf("{\"type\":\"%s\",\"name\":\"%s\",\"version\":\"%s\",\"purl\":\"pkg:golang/%s@%s\"}", type, name, version, name, version)
		}
		NR == 1 { list = part("library", "std", substr($2, 3)) }
		$1 == "mod" { main = part("application", $2, "v" version) }
		$1 == "dep" { list = list ",\n" part("library", $2, $3) }
		END {
			print "{\"bomFormat\":\"CycloneDX\",\"specVersion\":\"1.5\",\"version\":1,"
			print "\"metadata\":{\"timestamp\":\"" date "\",\"component\":" main "},"
			print "\"components\":[" list "]}"
		}' >"$work/sbom.cdx.json"
	{
		printf '=== Go\n\n%s\n' "$(cat "$(go env GOROOT)/LICENSE")"
		go version -m "$binary" | awk '$1 == "dep" { print $2 }' | xargs go list -m -f '{{.Path}} {{.Version}} {{.Dir}}' |
			while read -r path version dir; do
				texts=$(find "$dir" -maxdepth 1 -type f -iregex '.*/\(licen[cs]e\|copying\|notice\|patents\)[^/]*' | sort)
				[ -n "$texts" ] || { echo "$path has no licence" >&2 && exit 1; }
				printf '\n=== %s %s\n\n' "$path" "$version"
				xargs -d '\n' cat <<<"$texts"
			done
	} >"$work/THIRD-PARTY-LICENSES.txt"

	files=(--prefix "$name/completions/")
	for shell in bash zsh fish powershell; do files+=(--add-file "$work/completions/$shell"); done
	files+=(--prefix "$name/")
	for file in "$binary" "$work"/{lp2pnode.1.gz,THIRD-PARTY-LICENSES.txt,sbom.cdx.json}; do files+=(--add-file "$file"); done
	git -c tar.umask=022 archive --format "$format" -o "$OUT/$name.$format" "${files[@]}" HEAD \
		LICENSE README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md "docs/*.md" docs/images "examples/record.*"
	built+=("$name.$format")

	[ "$os" = linux ] || continue
	for package in deb rpm; do
		(cd "$work" && ARCH=${arch/v7/7} go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0 package -p $package -t "$OUT/$name.$package")
		built+=("$name.$package")
	done
done
cp deploy/install.sh "$OUT"
cd "$OUT"
sha256sum "${built[@]}" install.sh | tee SHA256SUMS
