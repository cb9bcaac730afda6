package system_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestAuditsAskANodeAboutNamesRecordsAndRevokedKeys(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	north := foundLedger(t, "north", "east", "south", "west")[0]
	key := strings.TrimSpace(north.output("lp2pnode key new clerk --no-passphrase --json 2>/dev/null | jq -r .address"))
	north.output("lp2pnode writer add clerk --wait")
	north.output("lp2pnode record --text a --subject invoice --key clerk --wait && lp2pnode withdraw invoice --key clerk --wait")
	for _, dir := range []string{"old", "new"} {
		north.output("mkdir " + dir + " && cd " + dir + ` && pwd >app.log && {
			lp2pnode record app.log --lines --follow --subject app-log --receipt r.jsonl --key clerk 2>../warnings &
			while kill -0 $! && ! grep -qs finality r.jsonl; do sleep 0.1; done; kill $!; wait; }`)
	}
	north.says("cat warnings", 0, `under the name "app-log" before`)
	north.output("lp2pnode records --gapless --receipts export --from " + key + " && cp -r export cut")
	north.output(`rm "$(jq -r '[.transaction.nonce, input_filename] | @tsv' cut/* | sort -n | tail -1 | cut -f2)"`)
	north.output(`cp -r export headless && rm "$(jq -r '[.transaction.nonce, input_filename] | @tsv' headless/* | sort -n | head -1 | cut -f2)"`)
	finds := func(flags, codes string) {
		t.Helper()
		north.says("{ lp2pnode verify --json --from "+key+" "+flags+` || true; } | jq -r '[.result, .findings[].code] | join(" ")'`, 0, "^"+codes+"\n?$")
	}
	finds("cut --gapless", "VALID withdrawn key_goes_on")
	finds("headless --gapless", "VALID key_began_earlier")
	finds("export --gapless --until 2998", "NOT PROVED YET period_open withdrawn")
	finds("new/r.jsonl --series --file new --until 2998", "NOT PROVED YET begun_in_period period_open log_restarted")

	north.output("lp2pnode writer revoke clerk --wait")
	finds("cut --gapless", "NOT VALID nonce_missing withdrawn")
	finds("export --gapless --until 2998", "VALID withdrawn")
	finds("new/r.jsonl --series --file new --until 2998", "NOT PROVED YET begun_in_period log_restarted")
	finds("new/r.jsonl --series --file new", "VALID log_restarted")
	finds("new/r.jsonl --series --file new --since 2001 --until 2998", "NOT VALID log_restarted begun_in_period")
	finds("old/r.jsonl --series --file old --until 9999", "NOT PROVED YET period_open other_series")
	finds("old/r.jsonl --series --file old --until 2998", "NOT PROVED YET period_open other_series")
	north.output(`lp2pnode checkpoint publish www --origin north.example.org/union --once && printf 'log %s\nquorum none\n' "$(cat www/log.vkey)" >policy`)
	north.says("lp2pnode verify export --gapless --policy policy --checkpoints www --api off --from "+key, 2, "^NOT PROVED YET: .*the genesis file is missing")
	north.output("echo unproved >>new/app.log")
	finds("new/r.jsonl --series --file new --exclude '*.txt'", "NOT PROVED YET log_grown log_restarted excluded")

	north.says("chmod 600 new/r.jsonl && lp2pnode receipt extract new/r.jsonl 1 --out line.json && lp2pnode receipt pack line.json --proof line.html && "+
		"lp2pnode receipt trim new/r.jsonl --out trimmed && stat -c %a line.json line.html trimmed", 0, "600\n600\n600")
}
