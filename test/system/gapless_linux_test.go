package system_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestEachRemovedOrReplacedRecordOfAnExportIsFound(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	records := tier.Size(8, 100, 100)
	north := foundLedger(t, "north", "east", "south", "west")[0]
	north.output(fmt.Sprintf("for n in $(seq 0 %d); do lp2pnode record --text \"invoice $n\" --wait=false || exit; done", records-2))
	north.output(fmt.Sprintf("lp2pnode record --text 'invoice %d' --receipt last.json", records-1))
	key := strings.TrimSpace(north.output("jq -r .transaction.from last.json"))
	north.output("lp2pnode records --gapless --receipts export --from " + key)
	verify := "lp2pnode verify copy --gapless --api off --genesis " + defaultData + "/genesis.json --since 2020 --from " + key
	north.says("cp -r export copy && "+verify, 0, "^VALID: the export has every transaction of "+key)
	north.says(verify+" --until 2998", 2, "^NOT PROVED YET: .*not closed.*\n\n.*\n\nperiod_open: ")
	north.says(verify+" --current", 2, "cannot check --current")
	first, err := strconv.Atoi(strings.TrimSpace(north.output(`jq .transaction.nonce $(grep -l '"invoice 0"' export/*)`)))
	if err != nil {
		t.Fatal(err)
	}
	for n := range records - 1 { // only a closed period covers the last one
		choose := fmt.Sprintf(`rm -r copy && cp -r export copy && f=$(grep -l '"invoice %d"' copy/*) && `, n)
		for i, edit := range []string{`rm "$f"`, `sed -i s/invoice/receipt/ "$f"`, fmt.Sprintf(`cp $(grep -l '"invoice %d"' export/*) "$f"`, n+1)} {
			if n < tier.Size(3, records, records) || n%3 == i { // each record gets at least one edit
				north.says(choose+edit+" && "+verify, 1, fmt.Sprintf("(?s)^NOT VALID: .*nonce %d is missing", first+n))
			}
		}
	}
}
