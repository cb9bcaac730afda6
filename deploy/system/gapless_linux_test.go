package system_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

func TestEachRemovedOrReplacedRecordOfAnExportIsFound(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const records = 10
	north := foundLedger(t, "north", "east", "south", "west")[0]
	for n := range records {
		north.output(fmt.Sprintf("lp2pnode record --text 'invoice %d' --receipt %[1]d.json", n))
	}
	key := strings.TrimSpace(north.output("jq -r .transaction.from 0.json"))
	north.output("lp2pnode records --gapless --receipts export --from " + key)
	verify := "lp2pnode verify copy --gapless --api off --genesis " + defaultData + "/genesis.json --since 2020 --from " + key
	north.says("cp -r export copy && "+verify, 0, "^VALID: the export has every transaction of "+key)
	north.says(verify+" --until 2998", 2, "^NOT PROVED YET: .*not closed")
	north.says(verify+" --current", 2, "cannot check --current")
	for n := range records - 1 { // only a closed period covers the last one
		nonce := strings.TrimSpace(north.output(fmt.Sprintf("jq .transaction.nonce %d.json", n)))
		choose := fmt.Sprintf(`rm -r copy && cp -r export copy && f=$(grep -l '"invoice %d"' copy/*) && `, n)
		for _, edit := range []string{`rm "$f"`, `sed -i s/invoice/receipt/ "$f"`, fmt.Sprintf(`cp %d.json "$f"`, n+1)} {
			north.says(choose+edit+" && "+verify, 1, "(?s)^NOT VALID: .*nonce "+nonce+" is missing")
		}
	}
}
