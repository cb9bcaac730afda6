#!/bin/sh
# Installs the newest release of lp2pnode for Linux or macOS, after it has checked the SHA-256:
#   sh install.sh [URL]
# URL is a directory with the files of a release, if you do not want those from GitHub.
# DIR names the directory for the program. Without it, it is /usr/local/bin for root, or else ~/.local/bin.
# PUBLIC_KEY is the SSH public key that signs releases, or a file with that key. If it is set,
# nothing is installed unless the checksums have a valid signature by this key.
set -eu
url=${1:-https://github.com/lp2pnode/lp2pnode/releases/latest/download}
if [ "$(id -u)" = 0 ]; then dir=${DIR:-/usr/local/bin}; else dir=${DIR:-$HOME/.local/bin}; fi
fail() {
	echo "install.sh: $*" >&2
	exit 1
}

case $(uname -s) in
Linux) os=linux ;;
Darwin) os=darwin ;;
*) fail "there is no archive for $(uname -s): see $url" ;;
esac
case $(uname -m) in
x86_64 | amd64) arch=amd64 ;;
aarch64 | arm64) arch=arm64 ;;
armv7* | armv8l) arch=armv7 ;;
*) fail "there is no archive for $(uname -m): build it with Go" ;;
esac

if [ "${PUBLIC_KEY+set}" ]; then
	command -v ssh-keygen >/dev/null || fail "checking the signature needs ssh-keygen: install the OpenSSH client"
	key=$PUBLIC_KEY
	[ ! -e "$PUBLIC_KEY" ] || key=$(cat -- "$PUBLIC_KEY")
	# Only the type and the key count, whatever an editor or a mail program has put around them.
	key=$(printf '%s\n' "$key" | LC_ALL=C grep -aoE '(sk-)?(ssh|ecdsa)-[a-z0-9@.-]+[[:blank:]]+AAAA[A-Za-z0-9+/=]+') ||
		fail "PUBLIC_KEY is neither an SSH public key nor a file with one: it should begin like ssh-ed25519 AAAA"
fi

case $dir in /*) ;; *) dir=$PWD/$dir ;; esac
[ ! -d "$dir/lp2pnode" ] || fail "$dir/lp2pnode is a directory: name another place in DIR"
temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
cd "$temp"
curl -fsSL "$url/SHA256SUMS" -o SHA256SUMS || fail "cannot get $url/SHA256SUMS"
if [ "${PUBLIC_KEY+set}" ]; then
	curl -fsSL "$url/SHA256SUMS.sig" -o SHA256SUMS.sig || fail "cannot get the signature $url/SHA256SUMS.sig: nothing was installed"
	printf '%s\n' "$key" | sed 's/^/release /' >signers
	ssh-keygen -Y verify -f signers -I release -n lp2pnode-release -s SHA256SUMS.sig <SHA256SUMS >/dev/null 2>verify.log ||
		fail "SHA256SUMS has no valid signature by PUBLIC_KEY (ssh-keygen: $(head -n 1 verify.log | tr -d '\r' | grep . || echo another key signed it)): nothing was installed"
	echo "the signature of SHA256SUMS is valid"
else
	echo "the signature of SHA256SUMS is not checked, because PUBLIC_KEY is not set"
fi
grep -- "-$os-$arch\.tar\.gz\$" SHA256SUMS >sum || fail "the release has no archive for $os-$arch"
read -r _ archive <sum
echo "downloading $url/$archive"
curl -fsSL "$url/$archive" -o "$archive" || fail "cannot get $url/$archive"
if command -v sha256sum >/dev/null; then sha256sum -c sum; else shasum -a 256 -c sum; fi >/dev/null 2>&1 ||
	fail "$archive has another SHA-256 than SHA256SUMS says: nothing was installed"
tar -xzf "$archive"
mkdir -p "$dir"
# A program that runs cannot be overwritten, but replaced.
cp "${archive%.tar.gz}/lp2pnode" "$dir/lp2pnode.new"
chmod 755 "$dir/lp2pnode.new" # whatever the umask is, because a service runs as another user
if ! version=$("$dir/lp2pnode.new" --version); then
	rm -f "$dir/lp2pnode.new"
	fail "the program for $os-$arch does not run in $dir: nothing was installed"
fi
mv "$dir/lp2pnode.new" "$dir/lp2pnode"
echo "installed $version as $dir/lp2pnode"
case :$PATH: in
*":$dir:"*) ;;
*) echo "add $dir to your PATH to start it as lp2pnode" ;;
esac
