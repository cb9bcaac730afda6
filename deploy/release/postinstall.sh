#!/bin/sh
# Does not start the node, which would mine. An upgrade restarts a node that runs.
set -e
if [ -d /run/systemd/system ]; then
	systemd-sysusers lp2pnode-checkpoints.conf || true
	systemctl daemon-reload || true
	systemctl try-restart lp2pnode.service lp2pnode-checkpoints.service || true
fi
