# Installs the older package in /mnt under systemd, upgrades it to the new one, and removes that.
set -euxo pipefail
case $(echo /mnt/lp2pnode*) in
*.deb) install="dpkg --install" remove="dpkg --purge" zsh=vendor-completions ;;
# Debian's rpm knows no packages that could satisfy dependencies.
*.rpm) install="rpm --upgrade --force-debian --nodeps" remove="rpm --erase --force-debian" zsh=site-functions ;;
esac
trap "journalctl --no-pager -u lp2pnode -u lp2pnode@next -u lp2pnode-checkpoints | tail -n 30" ERR
state() { systemctl is-active "${1:-lp2pnode}" || true; }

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
ls "/usr/share/zsh/$zsh/_lp2pnode" # where the zsh of such a system searches

# An instance of the template runs another node beside it.
printf '%s\n' LP2P_MINE=false LP2P_API=127.0.0.1:9571 LP2P_LISTEN=/ip4/0.0.0.0/tcp/9570 >/etc/default/lp2pnode@next
systemctl enable --now lp2pnode@next
lp2pnode status --api 127.0.0.1:9571 | grep '^data .*/lp2pnode@next$'
[ "$(lp2pnode status | grep '^peer id')" = "$id" ]
systemctl reload lp2pnode@next
[ "$(HOME=/root lp2pnode chain list | grep -c ' running')" = 2 ]

# The second service publishes the chain of a validator that demands a token.
[ "$(state lp2pnode-checkpoints)" = inactive ]
[ "$(stat -c %a /etc/default/lp2pnode-checkpoints)" = 600 ]
await() { timeout 60 sh -c "until $1; do sleep 0.1; done"; }
lp2pnode genesis new /run/union.json --chain-id union --consensus authority --interval 100ms --validator "$(lp2pnode validator address --data-dir /run/validator)"
systemd-run --service-type=notify lp2pnode --data-dir /run/validator --genesis /run/union.json --api-auth token \
	--api 127.0.0.1:9481 --listen /ip4/127.0.0.1/tcp/0 --mdns=false --reach=false
token=$(lp2pnode token add checkpoints --data-dir /run/validator | grep -o 'LP2P_TOKEN=\w*')
printf '%s\n' ORIGIN=north.example.org/union LP2P_API=127.0.0.1:9481 "$token" >>/etc/default/lp2pnode-checkpoints
await "lp2pnode block 2 --data-dir /run/validator >/dev/null 2>&1"
systemctl enable --now lp2pnode-checkpoints
published=/var/lib/lp2pnode-checkpoints
await "setpriv --reuid 65534 grep -s north.example.org/union $published/www/checkpoint" # as a web server
[ "$(stat -c %a $published/data/log-keys)" = 700 ]

$remove lp2pnode
[ "$(state)" = inactive ]
[ "$(state lp2pnode@next)" = inactive ]
rm /etc/default/lp2pnode@next # which is not the package's
[ "$(state lp2pnode-checkpoints)" = inactive ]
ls $published/data/log-keys/*.key
[ -z "$(find /usr /etc -name '*lp2pnode*' -not -path '/usr/local/*' -not -name '*.rpmsave')" ]
ls /var/lib/private/lp2pnode{,@next}/node.key # it may own units
