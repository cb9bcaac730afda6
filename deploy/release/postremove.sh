#!/bin/sh
# The chain and the node's key, which owns what the node mined, stay in /var/lib/private/lp2pnode.
# Those of an instance stay in /var/lib/private/lp2pnode@NAME.
# The published checkpoints and the key of their log stay in /var/lib/lp2pnode-checkpoints.
# The key and the token of lp2pnode-serve stay in /var/lib/lp2pnode-serve.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
