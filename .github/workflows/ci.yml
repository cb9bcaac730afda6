# Checks every change, and runs the long tests when nightly.yml calls it. For a tag such as v0.1.0
# it runs the long tests and then publishes the release.
name: ci
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # The long checks take several hours with cold caches, and GitHub ends a job after six. So their steps
  # run as separate jobs, whereas the usual checks need only one.
  check:
    strategy:
      fail-fast: false
      matrix:
        arguments: >-
          ${{ fromJSON((github.event_name == 'schedule' || github.ref_type == 'tag')
          && '["long tiers", "long simulations", "long race repeat", "long lint portable bench fuzz arm64"]'
          || '[""]') }}
    runs-on: ubuntu-24.04 # which fixes the versions of the packages that .ci/run installs
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # tests build earlier releases from the history
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v7
        with: {node-version: "24.22.2"}
      - run: npm install --global typescript@6.0.3
      # As root it installs tools, creates networks and mounts file systems.
      - run: sudo env PATH="$PATH" CI=true .ci/run ${{ matrix.arguments }}

  # These are the README's test command and its steps, as an ordinary user runs them.
  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - run: git config --global core.autocrlf true # as Git for Windows does
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v7
        with: {node-version: "24.22.2"}
      - run: go test ./...
      - run: go test -count=1 -v -timeout 30m ./test/platforms
        env: {LP2P_TEST: processes}

  # Only Node.js 20 and earlier ignore what follows a gzip file, which the package has to notice by itself.
  old-node:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/setup-node@v7
        with: {node-version: "20.20.2"}
      - run: go test -count=1 ./cmd/lp2pnode -run JavaScriptPackage
        env: {LP2P_TEST: processes}

  vulnerabilities:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

  # govulncheck examines neither the Go of the Dockerfile nor fixes that have no advisory. This job
  # runs only at night, so that somebody else's release does not hold up a change.
  updates:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - name: The Dockerfile names the newest patch of Go
        run: |
          newest=$(go env GOVERSION)
          pinned=$(sed -n 's/^FROM golang:\([^ ]*\).*/go\1/p' Dockerfile)
          printf '%s\n' "$newest" "$pinned" | sort -VC || { echo "Move the Dockerfile to golang:${newest#go}."; exit 1; }
      - name: Every library that we import is the newest
        if: ${{ !cancelled() }}
        run: .ci/updates.sh

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [check, quick, old-node, vulnerabilities]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends mkdocs mkdocs-material
      - name: Build and sign the release
        env: {KEY: "${{ secrets.RELEASE_SIGNING_KEY }}"}
        run: |
          test -n "$KEY" || { echo "The secret RELEASE_SIGNING_KEY is not set: see CONTRIBUTING.md."; exit 1; }
          (umask 077 && printf '%s\n' "$KEY" >"$RUNNER_TEMP/signing-key")
          unset KEY
          make release SIGNING_KEY="$RUNNER_TEMP/signing-key"
      # The tag has to be the newest version in CHANGELOG.md.
      - run: test -f "dist/lp2pnode-${GITHUB_REF_NAME#v}-linux-amd64.tar.gz"
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes "CHANGELOG.md lists the changes."
        env: {GH_TOKEN: "${{ github.token }}"}
