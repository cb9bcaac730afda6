# Installs the older package in /mnt under systemd, upgrades it to the new one, and removes that.
set -euxo pipefail
case $(echo /mnt/lp2pnode*) in
*.deb) install="dpkg --install" remove="dpkg --purge" ;;
# Debian's rpm knows no packages that could satisfy dependencies.
*.rpm) install="rpm --upgrade --force-debian --nodeps" remove="rpm --erase --force-debian" ;;
esac
trap "journalctl --no-pager -u lp2pnode | tail -n 30" ERR
state() { systemctl is-active lp2pnode || true; }

$install /mnt/older.*
[ "$(state)" = inactive ] # installing does not start a node, which would mine

echo LP2P_MINE=false >/etc/default/lp2pnode
systemctl enable --now lp2pnode
lp2pnode status | grep '^mining .*off'
systemctl reload lp2pnode
before=$(systemctl show -P MainPID lp2pnode)
id=$(lp2pnode status | grep '^peer id')

program=$(sha256sum /usr/bin/lp2pnode)
$install /mnt/lp2pnode*
[ "$(sha256sum /usr/bin/lp2pnode)" != "$program" ]
[ "$(state)" = active ]
[ "$(systemctl show -P MainPID lp2pnode)" != "$before" ]
[ "$(lp2pnode status | grep '^peer id')" = "$id" ]
grep LP2P_MINE=false /etc/default/lp2pnode

$remove lp2pnode
[ "$(state)" = inactive ]
[ -z "$(find /usr /etc -name '*lp2pnode*' -not -path '/usr/local/*' -not -name '*.rpmsave')" ]
ls /var/lib/private/lp2pnode/node.key # it may own units
