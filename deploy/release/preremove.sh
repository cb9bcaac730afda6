#!/bin/sh
# dpkg calls it with "remove" or "upgrade", rpm with the number of versions that remain.
set -e
case $1 in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now lp2pnode.service lp2pnode-checkpoints.service lp2pnode-serve.service lp2pnode-backup.timer || true
		# Only stop takes a pattern, and disabling the template disables all its instances.
		systemctl stop 'lp2pnode@*.service' || true
		systemctl disable lp2pnode@.service || true
	fi
	;;
esac
