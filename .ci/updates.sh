#!/usr/bin/env bash
# Fails if a library that the module in the current directory imports has a newer release, and names each one.
set -euo pipefail

# Most libraries have no next major version, and Go would clone the repository of each to confirm the proxy's answer.
GOPROXY=$(go env GOPROXY)
export GOPROXY=${GOPROXY%,direct}

# next_major PATH prints the path of a module's next major version, which go list -u does not look for.
next_major() {
	if [[ $1 =~ ^(.*/v|gopkg\.in/.*\.v)([0-9]+)$ ]]; then
		echo "${BASH_REMATCH[1]}$((BASH_REMATCH[2] + 1))"
	else
		echo "$1/v2"
	fi
}

libraries=$(go list -m -f '{{if not (or .Main .Indirect)}}{{.Path}}{{end}}' all)
majors=()
for path in $libraries; do
	majors+=("$(next_major "$path")@latest")
done
newer=$(go list -m -u -f '{{if and .Update (not .Indirect)}}{{.Path}}@{{.Update.Version}}{{end}}' all)
newer+=$'\n'$(go list -m -e -f '{{if not .Error}}{{.Path}}@{{.Version}}{{end}}' "${majors[@]}")

# The version of a commit has a hyphen, like that of a pre-release. Neither is a release.
releases=$(grep -E '@v[^-]+$' <<<"$newer") || exit 0
printf 'Upgrade to:\n%s\n' "$releases"
exit 1
