package api

import (
	"flag"
	"math"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/node"
)

//go:generate go test -run TestLimitsPageIsCurrent -update-limits .

var updateLimits = flag.Bool("update-limits", false, "write the table of docs/limits.md")

func TestLimitsPageIsCurrent(t *testing.T) {
	const path, begin, end = "../docs/limits.md", "<!-- limits: go generate ./api -->\n", "<!-- end -->"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	part := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(begin) + `.*?` + end)
	if !part.Match(page) {
		t.Fatalf("%s lacks %s", path, begin)
	}
	current := part.ReplaceAllLiteralString(string(page), begin+limitsTable(t)+end)
	if *updateLimits {
		if err := os.WriteFile(path, []byte(current), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if current != string(page) {
		t.Errorf("%s is out of date: run go generate ./api", path)
	}
}

// limitsTable returns the table of the manual. A figure is spelled out here only if another package keeps it to itself.
func limitsTable(t *testing.T) string {
	var table strings.Builder
	table.WriteString("| what | limit | beyond it |\n|---|---|---|\n")
	printer := message.NewPrinter(language.English) // it groups the digits
	heading := func(title string) { table.WriteString("| **" + title + "** | | |\n") }
	row := func(what, beyond, limit string, figures ...any) {
		table.WriteString("| " + what + " | " + printer.Sprintf(limit, figures...) + " | " + beyond + " |\n")
	}

	heading("The chain")
	row("a block", "rule `size`", "`max_block_bytes` of the genesis file: %d bytes by default, and at most 8 MiB", node.LANParams().MaxBlockBytes)
	row("a transaction", "rule `size`", "2,100 bytes less than a block")
	row("the data of a transaction", "rule `data`", "`max_data_bytes` of the genesis file")
	row("the note of a block", "refused", "%d bytes", chain.MaxNoteBytes)
	row("the subject of a record", "refused", "256 bytes")
	row("a receipt", "rule `size`", "%d bytes", chain.MaxReceiptBytes)
	row("a genesis file", "refused", "%d MiB", chain.MaxParamsBytes>>20)
	row("validators, and organisations", "refused", "%d and %d", chain.MaxValidators, chain.MaxOrganisations)
	row("the mempool", "429, or cheaper transactions are evicted", "a quarter of the memory, from %d to %d MiB",
		defaults.PoolBytes(1)>>20, defaults.PoolBytes(math.MaxInt64)>>20)
	row("the waiting transactions of one key", "429 for the next nonce, and rule `nonce` for a later one",
		"%d by default: `max_block_bytes` divided by %d, but at least 64 and at most 4,096",
		node.LANParams().MaxBlockBytes/chain.MinTransactionBytes, chain.MinTransactionBytes)

	heading("The size of a request to the node")
	row("the URL and the headers together", "431, without the number", "%d KiB, with a tolerance of 4 KiB", maxHeaderBytes>>10)
	row("the header lines", "431, without the number", "%d", http.DefaultMaxHeaderValueCount)
	row("the body for `/v1/explain`, `/v1/blocks` and `/v1/transactions/batch`", "413", "%d MiB", maxBodyBytes>>20)
	row("the body for `/v1/transactions`", "413", "`max_block_bytes`")
	row("the body for `/v1/receipts/verify`", "413", "%d bytes", chain.MaxReceiptBytes)
	row("any other body", "413", "%d KiB", operation(submitRoutes, "POST /v1/any", "", "").MaxBodyBytes>>10)
	row("the depth of a block's JSON", "rule `form`", "8 levels")
	row("the transactions in a batch request", "413", "%d", maxBatchLines)

	heading("The time of a request to the node")
	row("the time to send the headers", "the connection is closed", "%.0f s", headerTimeout.Seconds())
	row("a pause in the body", "408", "%.0f s", transfer.Silence.Seconds())
	row("a pause in which the client takes nothing of the response", "the connection is closed", "%.0f s", httpguard.WriteSilence.Seconds())
	row("the time to send the body and take the response", "408, or the connection is closed",
		"%.0f s more than their bytes need at %d bytes a second", transfer.Grace.Seconds(), transfer.Floor)

	heading("The size of a response")
	row("`limit` of a page", "422", "%d headers, %d pending transactions, %d writers, and %d of anything else",
		largestPage[headersInput](t), largestPage[poolInput](t), largestPage[writersInput](t), largestPage[blocksInput](t))
	row("a page of blocks, of pending transactions or of an account's history", "the page ends early", "%d MiB, but at least one entry", maxPageBytes>>20)
	row("a page of records", "the page ends early", "2 MiB of transactions, but at least one")
	row("`--limit` of `records`, `history` and `find`", "refused; continue with `--after`, or export with `--csv`", "100,000")
	row("the mentions of one hash by the key of a log or an archive, which a verifier reads", "the node counts as silent", "10,000")

	heading("Concurrent requests to the node")
	row("reads", "503", "%d, as many again for receipts, and as many for receipts with [`expect=true`](http-api.md#get-and-check-a-receipt)", maxRequests)
	row("requests with a body", "429 for transactions, and otherwise 503", "%d of up to %d KiB, and %d larger ones", maxWrites, maxSmallBody>>10, maxWrites)
	row("the share of one remote address in each of these", "as above", "%d %%", 100/addrShare)
	row("event streams", "the oldest stream of the address with the most ends", "two thirds of the connections, but from %d to 1,024", minStreams)
	least := defaults.APIMemory(0, 0)
	row("memory for large request bodies", "429", "3/16 of the heap size in the node's [profile](configuration.md#profiles), and at least %d MiB",
		least.Bodies>>20)
	row("memory to decode bodies, read blocks and send responses", "429", "half of that heap size, and at least %d MiB", least.Work>>20)
	row("the share of one remote address in each kind of memory", "429", "three quarters")
	row("connections", "the oldest connection of the address with the most is closed",
		"%d for each MiB of memory, 3/8 of the [open files](performance.md#open-files), or 4,096, whichever is least",
		defaults.APIMemory(0, 1<<30).Connections>>10)
	return table.String()
}

// largestPage returns the maximum of the parameter limit of a route's input.
func largestPage[Input any](t *testing.T) int {
	field, _ := reflect.TypeFor[Input]().FieldByName("Limit")
	largest, err := strconv.Atoi(field.Tag.Get("maximum"))
	if err != nil {
		t.Fatal(err)
	}
	return largest
}
