# shellcheck shell=bash disable=SC2154 # .ci/run sets the variables
# The tools that .ci/run needs besides Go. CONTRIBUTING.md states their versions.

has() { command -v "$1" >/dev/null; }
has_python_module() { { python3 -c "import $1" || /usr/bin/python3 -c "import $1"; } 2>/dev/null; }
has_postgres() { compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; }
has_wine_preloader() { [ -n "$(find /usr/lib/wine /usr/lib/*/wine -name 'wine*-preloader' 2>/dev/null)" ]; }
has_material_theme() { [ -d /usr/share/mkdocs/themes/material ] || has_python_module material; }

# install_package PACKAGE: tries to install a Debian package, if this user may.
install_package() {
	local install=(env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-remove --no-install-recommends "$1")
	if has apt-get && [ "$(id -u)" = 0 ]; then
		{ "${install[@]}" || { apt-get update -q && "${install[@]}"; }; } >"$logs/apt" 2>&1 || tail -n 3 "$logs/apt"
	fi
}

# need_package PACKAGE CHECK...: installs the package if the check fails. If the check still fails,
# that counts as a skip.
need_package() {
	"${@:2}" || install_package "$1"
	"${@:2}" || skip "tools: install the Debian package $1"
}

# need COMMAND [PACKAGE]
need() { need_package "${2:-$1}" has "$1"; }

# install_server PACKAGE: installs a server that the tests run as their own child process. Debian would
# start its service, now and at each boot, and would create a cluster for PostgreSQL.
install_server() (
	has apt-get && [ "$(id -u)" = 0 ] || return 0
	policy=/usr/sbin/policy-rc.d
	no_cluster=/etc/postgresql-common/createcluster.d/zz-lp2pnode-ci.conf
	answer=0
	"$policy" "$1" start 2>/dev/null || answer=$? # With 101, the machine's own policy forbids the start already.
	trap '
		rm -f "$no_cluster"
		rmdir -p "${no_cluster%/*}" 2>/dev/null || true
		[ "$answer" = 101 ] || rm -f "$policy"
		[ ! -e "$policy.before-ci" ] || mv "$policy.before-ci" "$policy"
	' EXIT
	if [ "$answer" != 101 ]; then
		[ ! -e "$policy" ] || mv "$policy" "$policy.before-ci"
		printf '#!/bin/sh\nexit 101\n' >"$policy"
		chmod +x "$policy"
	fi
	mkdir -p "${no_cluster%/*}"
	echo 'create_main_cluster = false' >"$no_cluster"
	install_package "$1"
	systemctl disable "$1" >/dev/null 2>&1 || true # Not every machine has systemd.
)

# need_server PACKAGE CHECK...: is need_package for a server.
need_server() {
	"${@:2}" || install_server "$1"
	"${@:2}" || skip "tools: install the Debian package $1"
}

# need_version COMMAND OLDEST: prints the version of a tool, and fails if it is too old.
need_version() {
	local version
	has "$1" || return 0
	version=$("$1" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | sed -n 1p) || version=0
	echo "$1 $version"
	printf '%s\n' "$2" "$version" | sort -CV || failed+=("$1 has version $version: install $2 or later")
}

tools_for_lint() {
	need shellcheck
	need mypy
	need flake8
	need_version shellcheck 0.9
	need_version mypy 1.0
	need_version flake8 5.0
}

tools_for_tiers() {
	need ip iproute2
	need iptables
	need logrotate
	need chromium
	has chromium-headless-shell || install_package chromium-headless-shell # It only saves time.
	need tsc node-typescript
	need npm
	need promtool prometheus
	need rpm
	need nginx
	need jq
	need restic
	need sqlite3
	need spin
	need ssh-agent openssh-client
	need mkfs.exfat exfatprogs
	need mount.exfat-fuse exfat-fuse
	need_version tsc 4.8
}

tools_for_long_tiers() {
	need softhsm2-util softhsm2
	need pkcs11-tool opensc
	need osslsigncode
	need strace
	need_package liblog4j2-java test -e /usr/share/java/log4j-api.jar
	need_server postgresql has_postgres
	need journalctl systemd
	need_server rsyslog test -x /usr/sbin/rsyslogd
	need soffice libreoffice-writer-nogui
	need pdfsig poppler-utils
	need certutil libnss3-tools
	need jarsigner default-jdk-headless
	need wine
	# Without the preloader, Linux at times puts the heap at an address that Wine needs, and Wine ends
	# with "failed to map the shared user data".
	need_package wine64-preloader has_wine_preloader
	need x86_64-w64-mingw32-ld binutils-mingw-w64-x86-64
	need qemu-x86_64 qemu-user
	witness_tools
	machine_tools
}

# machine_tools installs what deploy/testdata/vm.sh needs to build and boot an emulated machine.
machine_tools() {
	need qemu-system-x86_64 qemu-system-x86
	need qemu-img qemu-utils
	need mmdebstrap
	need mke2fs e2fsprogs
	need_package debian-archive-keyring test -e /usr/share/keyrings/debian-archive-keyring.gpg
}

# witness_tools builds the outside programs that judge our checkpoints.
witness_tools() {
	local tool tools="filippo.io/torchwood/cmd/litewitness@v0.11.0 filippo.io/torchwood/cmd/witnessctl@v0.11.0"
	tools+=" github.com/transparency-dev/tessera/cmd/fsck@v1.0.4"
	[ "$size" = long ] || tools+=" github.com/transparency-dev/witness/cmd/omniwitness@v0.0.0-20261210140624-beb422d5c80e"
	for tool in $tools; do try env GOBIN="$logs/bin" go install "$tool"; done
	try mv "$logs/bin/fsck" "$logs/bin/tessera-fsck" # the system has an fsck too
	try go build -C test/system/testdata/stockproof -o "$logs/bin/stockproof" .
	PATH=$PATH:$logs/bin
}

# download_last_release fetches the modules with which tests build the last release, whose libraries may be older than ours.
download_last_release() {
	local commit file
	commit=$(tail -n 1 test/releases/releases.txt)
	mkdir "$logs/last-release"
	for file in go.mod go.sum; do
		git show "$commit:$file" >"$logs/last-release/$file" || return 0 # The tests report a shallow clone.
	done
	try go mod download -C "$logs/last-release"
}

step_tools() {
	go version
	need gcc
	need curl
	need bzip2
	need openssl
	need systemd-analyze systemd
	need_package python3-cryptography has_python_module cryptography
	need node nodejs
	need_version node 18
	if planned lint; then tools_for_lint; fi
	if planned tiers || planned repeat; then tools_for_tiers; fi
	if [ "$size" != usual ]; then
		need mkdocs
		need_package mkdocs-material has_material_theme
		need mandoc
		if planned tiers; then tools_for_long_tiers; fi
	fi
	go mod download
	if planned tiers || planned repeat; then download_last_release; fi
}
