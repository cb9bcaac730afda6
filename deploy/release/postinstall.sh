#!/bin/sh
# Does not start the node, which would mine. An upgrade restarts a node that runs.
set -e
if [ -d /run/systemd/system ]; then
	systemd-sysusers lp2pnode-checkpoints.conf lp2pnode-serve.conf || true
	systemctl daemon-reload || true
	systemctl try-restart lp2pnode.service 'lp2pnode@*.service' lp2pnode-checkpoints.service lp2pnode-serve.service || true
fi
