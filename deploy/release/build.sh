#!/usr/bin/env bash
# Builds the files of a release into dist/, for all targets or for those named:
#   deploy/release/build.sh [linux/amd64 ...] [site] [javascript]
# It needs Linux, Go, Git and Python 3.10, for the site the Debian packages mkdocs and mkdocs-material,
# and for the JavaScript package npm.
# Two builds of one commit with the same tools are equal byte for byte.
# OUT names another directory, which should be outside the checkout or ignored by Git.
# SIGNING_KEY names the private SSH key that signs the checksums.
set -euo pipefail
umask 022
export LC_ALL=C.UTF-8 TZ=UTC
fail() {
	echo "build.sh: $*" >&2
	exit 2
}
[ -z "${SIGNING_KEY:-}" ] || SIGNING_KEY=$(realpath -ms "$SIGNING_KEY")
cd "$(dirname "$0")/../.."
targets=(site javascript linux/amd64 linux/arm64 linux/armv7 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64)
[ $# != 0 ] || set -- "${targets[@]}"

# Compiling takes minutes, so everything that the build needs is checked first.
for target; do
	[[ " ${targets[*]} " == *" $target "* ]] || fail "there is no target $target: choose among ${targets[*]}"
	[ "$target" != site ] || command -v mkdocs >/dev/null || fail "the site needs MkDocs: apt-get install mkdocs mkdocs-material"
	[ "$target" != javascript ] || command -v npm >/dev/null || fail "the JavaScript package needs npm: apt-get install npm"
done
[ -z "${SIGNING_KEY:-}" ] || ssh-keygen -l -f "$SIGNING_KEY" >/dev/null 2>&1 ||
	fail "ssh-keygen cannot read SIGNING_KEY=$SIGNING_KEY: name the file of an SSH key, and install openssh-client"

go_licence=$(go env GOROOT)/LICENSE
[ -f "$go_licence" ] || go_licence=/usr/share/doc/golang-$(go env GOVERSION | cut -c 3- | cut -d . -f 1,2)-go/copyright # Debian's package
[ -f "$go_licence" ] || fail "$(go env GOROOT) has no LICENSE, which a release has to include: install Go from go.dev"

mkdir -p "${OUT:=dist}"
OUT=$(cd "$OUT" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

VERSION=$(deploy/release/version.sh)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
date=$(date -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
COMMIT=$(git rev-parse HEAD)
export VERSION COMMIT SOURCE_DATE_EPOCH

# compile GOOS GOARCH FILE
compile() {
	# What Go itself writes about Git depends on the kind of clone.
	GOFLAGS='' CGO_ENABLED=0 GOOS=$1 GOARCH=${2%v7} GOARM=7 GOAMD64=v1 go build -trimpath -buildvcs=false \
		-ldflags "-s -w -X main.release=$VERSION -X main.releaseCommit=$COMMIT -X main.releaseDate=$date" -o "$3" ./cmd/lp2pnode
}

# pack DIRECTORY ARCHIVE writes a tar.gz or a zip in which the directory has the name of the archive.
pack() {
	local top=${2%.tar.gz} file files=()
	top=${top%.zip}
	while read -r file; do
		files+=(--prefix "$top/${file%"${file##*/}"}" --add-file "$1/$file")
	done < <(find "$1" -type f ! -path "$1/LICENSE" -printf '%P\n' | sort)
	# Git gives all files the time of the commit. It insists on one file from the commit itself.
	git -c tar.umask=022 archive -o "$OUT/$2" "${files[@]}" --prefix "$top/" HEAD LICENSE
	built+=("$2")
}

# licences_in MODULE prints the licence files in a module's directory that lie beside or above a package in $work/packages.
licences_in() {
	local file
	find "$1" -type f -iregex '.*/\(licen[cs]e\|copying\|notice\|patents\)[^/]*' ! -name '*.go' | sort | while read -r file; do
		if grep -qF "${file%/*}/" "$work/packages"; then echo "$file"; fi
	done
}

build_site() {
	python3 deploy/release/manual.py site "$work/site" "$COMMIT"
	SITE_FOOTER="lp2pnode $VERSION" mkdocs build --strict -f "$work/site/mkdocs.yml" -d "$work/html"
	pack "$work/html" "lp2pnode-$VERSION-site.tar.gz"
}

# build_javascript packs what package.json lists, with the version of the program.
build_javascript() {
	mkdir "$work/package"
	cp -r --parents LICENSE README.md docs/develop.md api/web "$work/package"
	sed -E "s/(\"version\": \")[^\"]*/\1$VERSION/" package.json >"$work/package/package.json"
	(cd "$work/package" && npm pack --offline --no-update-notifier --loglevel error --cache "$work/npm" --pack-destination "$OUT")
	built+=("lp2pnode-$VERSION.tgz")
}

# prepare writes the files that are the same for every platform into $work/common.
prepare() {
	local shell
	python3 deploy/release/manual.py files "$work/common" "$COMMIT"
	mkdir "$work/common/completions" "$work/common/man"
	compile "$(go env GOHOSTOS)" "$(go env GOHOSTARCH)" "$work/host"
	for shell in bash zsh fish powershell; do env -i HOME='~' "$work/host" completion $shell >"$work/common/completions/$shell"; done
	GOFLAGS='' CGO_ENABLED=0 go test -trimpath -vet=off -count=1 ./cmd/lp2pnode -run '^TestEveryCommandHasAManPage$' \
		-man "$work/common/man" -man-version "$VERSION"
	gzip -9n "$work"/common/man/*.1
}

cat >"$work/changelog.yaml" <<END
- semver: "${VERSION/-/\~}-1"
  date: $date
  packager: lp2pnode <lp2pnode@users.noreply.github.com>
  deb: {urgency: medium, distributions: [stable]}
  changes: [{note: "See https://github.com/lp2pnode/lp2pnode/releases"}]
END

built=()
for target; do
	if [[ $target != */* ]]; then
		"build_$target"
		continue
	fi
	[ -d "$work/common" ] || prepare
	os=${target%/*} arch=${target#*/}
	name=lp2pnode-$VERSION-$os-$arch
	dir=$work/$name
	cp -r "$work/common" "$dir"
	binary=$dir/lp2pnode format=tar.gz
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
		}' >"$dir/sbom.cdx.json"
	{
		cat <<-END
			This program contains the following Go modules without changes. The source code of each, including
			those under the Mozilla Public License 2.0, is available from the repository that its path names,
			and with the command: go mod download PATH@VERSION

		END
		printf '=== Go\n\n'
		cat "$go_licence"
		GOFLAGS='' CGO_ENABLED=0 GOOS=$os GOARCH=${arch%v7} go list -deps -f '{{.Dir}}/' ./cmd/lp2pnode >"$work/packages"
		go version -m "$binary" | awk '$1 == "dep" { print $2 }' | xargs go list -m -f '{{.Path}} {{.Version}} {{.Dir}}' |
			while read -r path version dir; do
				texts=$(licences_in "$dir")
				[ -n "$texts" ] || { echo "$path has no licence" >&2 && exit 1; }
				printf '\n=== %s %s\n' "$path" "$version"
				while read -r text; do
					printf '\n--- %s\n\n' "${text#"$dir/"}"
					cat "$text"
				done <<<"$texts"
			done
	} >"$dir/THIRD-PARTY-LICENSES.txt"

	pack "$dir" "$name.$format"

	[ "$os" = linux ] || continue
	if [ "$arch" != armv7 ]; then
		deploy/release/image.sh "$arch" "$dir" "$OUT/$name.image.tar"
		built+=("$name.image.tar")
	fi
	install -m 644 deploy/release/* "$work/changelog.yaml" "$dir"
	find "$dir" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} + # nFPM ignores SOURCE_DATE_EPOCH within a tree.
	for package in deb rpm; do
		(cd "$dir" && ARCH=${arch/v7/7} go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1 package -p $package -t "$OUT/$name.$package")
		built+=("$name.$package")
	done
done
cp deploy/install.sh "$OUT"
cd "$OUT"
rm -f SHA256SUMS.sig # that of an earlier build
sha256sum "${built[@]}" install.sh | tee SHA256SUMS
if [ -n "${SIGNING_KEY:-}" ]; then
	ssh-keygen -Y sign -f "$SIGNING_KEY" -n lp2pnode-release SHA256SUMS
else
	echo "SHA256SUMS is not signed, because SIGNING_KEY is not set." >&2
fi
