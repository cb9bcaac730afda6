#!/usr/bin/env bash
# Packs a Linux program as a container image for `docker load`. It needs no container engine:
#   image.sh GOARCH DIR ARCHIVE
# DIR has the program and the licences. build.sh sets VERSION, COMMIT and SOURCE_DATE_EPOCH.
# The image has the same settings as the one from the Dockerfile, which a test checks.
set -euo pipefail
arch=$1 from=$2 archive=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
pack() { tar --format=ustar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner "$@"; }
digest() { sha256sum "$1" | cut -d ' ' -f 1; }

mkdir -p "$work"/root/{data,licenses} "$work/image"
install -m 755 "$from/lp2pnode" "$work/root"
install -m 644 "$from"/{LICENSE,THIRD-PARTY-LICENSES.txt,sbom.cdx.json} "$work/root/licenses"
cd "$work/image"
pack -cf layer.tar -C ../root --owner=0 --group=0 licenses lp2pnode
pack -rf layer.tar -C ../root --owner=65532 --group=65532 data
layer=$(digest layer.tar)
gzip -9n layer.tar

created=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
cat >config.json <<END
{
  "architecture": "$arch",
  "os": "linux",
  "created": "$created",
  "config": {
    "User": "65532:65532",
    "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/", "LP2P_DATA_DIR=/data", "container=docker"],
    "Volumes": {"/data": {}},
    "ExposedPorts": {"9470/tcp": {}, "9470/udp": {}, "9471/tcp": {}},
    "Healthcheck": {"Test": ["CMD", "/lp2pnode", "status"], "Interval": 5000000000, "Timeout": 4000000000, "StartPeriod": 15000000000, "Retries": 3},
    "Entrypoint": ["/lp2pnode"],
    "Labels": {
      "org.opencontainers.image.title": "lp2pnode",
      "org.opencontainers.image.version": "$VERSION",
      "org.opencontainers.image.revision": "$COMMIT",
      "org.opencontainers.image.source": "https://github.com/lp2pnode/lp2pnode",
      "org.opencontainers.image.licenses": "MIT"
    }
  },
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]},
  "history": [{"created": "$created", "created_by": "deploy/release/image.sh"}]
}
END
printf '[{"Config": "config.json", "RepoTags": ["lp2pnode:%s"], "Layers": ["layer.tar.gz"]}]\n' "$VERSION" >manifest.json
pack -cf "$archive" --owner=0 --group=0 config.json layer.tar.gz manifest.json
