# Checks every change. For a tag such as v0.1.0 it publishes the release too.
name: ci
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # tests build earlier releases from the history
      - uses: actions/setup-go@v7
        with: {go-version: "1.26", check-latest: true}
      # As root it installs tools, creates networks and mounts file systems.
      - run: sudo --preserve-env=PATH .ci/run

  platforms:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      - run: git config --global core.autocrlf true # as Git for Windows does
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.26", check-latest: true}
      - run: go test -count=1 -v -timeout 30m ./deploy/platforms
        env: {LP2P_TEST: processes}

  newest-go:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - run: go test ./...

  vulnerabilities:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.26", check-latest: true}
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [check, platforms, newest-go, vulnerabilities]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.26", check-latest: true}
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
