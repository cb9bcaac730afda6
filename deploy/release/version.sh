#!/usr/bin/env bash
# Prints the version of the checkout in the current directory, which is the newest one in its changelog.
# The commit follows unless it has the version's tag and the checkout is clean.
set -euo pipefail
version=$(sed -nE 's/^## \[([0-9]+\.[0-9]+\.[0-9]+)\].*/\1/p' CHANGELOG.md | head -n 1)
commit=$(git rev-parse --short=12 HEAD)
# Untracked files count as changes, because Go compiles and embeds them too.
changes=$(git status --porcelain --untracked-files=normal)
if [ -n "$changes" ]; then
	echo "$version-dev.g$commit.changed"
elif [ -z "$(git tag --points-at HEAD --list "v$version")" ]; then
	echo "$version-dev.g$commit"
else
	echo "$version"
fi
