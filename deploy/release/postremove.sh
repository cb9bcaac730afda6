#!/bin/sh
# The chain and the node's key, which owns what the node mined, stay in /var/lib/private/lp2pnode.
# The published checkpoints and the key of their log stay in /var/lib/lp2pnode-checkpoints.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
