#!/usr/bin/env bash
# Builds lp2pnode or another package as it was at a commit, with the Go settings of the caller:
#   test/compat/build.sh COMMIT OUTFILE [PACKAGE]
# It exits with status 3 if this clone does not have the commit.
set -euo pipefail
if [ $# != 2 ] && [ $# != 3 ]; then
	echo "usage: test/compat/build.sh COMMIT OUTFILE [PACKAGE]" >&2
	exit 2
fi
out=$2
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "$0")/../.."
if ! commit=$(git rev-parse --verify --quiet --end-of-options "$1^{commit}" 2>/dev/null); then
	echo "cannot build $1: this clone does not have that commit (run git fetch --unshallow)" >&2
	exit 3
fi
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
go build -C "$source" -buildvcs=false -ldflags=-s -o "$out" "${3:-./cmd/lp2pnode}"
