package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// alter changes a file in one way, and says how.
func alter(rng *rand.Rand, content string) (altered, how string) {
	at := rng.IntN(len(content))
	// The package unpacks 16 KiB at a time, so what follows may also begin a piece.
	padding := strings.Repeat("\x00", []int{0, 1, 2, 16<<10 - len(content)%(16<<10), 40_000}[rng.IntN(5)])
	switch rng.IntN(7) {
	case 0:
		return content[:at] + string([]byte{content[at] ^ 1<<rng.IntN(8)}) + content[at+1:], fmt.Sprint("a bit flipped at ", at)
	case 1:
		return content[:at], fmt.Sprint("cut at ", at)
	case 2:
		return content[:at] + content[at+1:], fmt.Sprint("a byte removed at ", at)
	case 3:
		return content + content[at:], fmt.Sprint("repeated from ", at)
	case 4:
		return content + padding + "forged\n", fmt.Sprint(len(padding), " zeros and a line appended")
	case 5:
		return content + padding + logtest.Zipped(""), fmt.Sprint(len(padding), " zeros and an empty gzip member appended")
	}
	return content + padding + logtest.Zipped("forged\n"), fmt.Sprint(len(padding), " zeros and a gzip member appended")
}

// Only Node.js 20 and earlier ignore what follows a gzip file, so later versions test less.
func TestTheJavaScriptPackageAcceptsNoAlterationThatTheCommandRefuses(t *testing.T) {
	needNodeJS(t)
	rng := rand.New(rand.NewPCG(1, 0))
	env := []string{"HOME=" + t.TempDir(), "LP2P_API=off"}
	changedCopy := func(path string, change func(string) string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		changed := filepath.Join(t.TempDir(), filepath.Base(path))
		write(t, changed, change(string(content)))
		return changed
	}
	var valid, questions []packageQuestion
	for _, q := range sharedQuestions(t, "verdicts", "batches") {
		file, _ := q.Options["file"].(string)
		if info, err := os.Stat(file); err != nil || info.Size() == 0 {
			continue
		}
		for _, q := range []packageQuestion{q, q.withFile(changedCopy(file, logtest.Zipped))} {
			if q.askCommand(t, env).Result == record.Valid {
				valid = append(valid, q)
			}
		}
	}
	for range tier.Size(200, 5000, 5000) {
		q := valid[rng.IntN(len(valid))]
		var how string
		spoil := func(content string) (altered string) {
			altered, how = alter(rng, content)
			return altered
		}
		if rng.IntN(3) == 0 {
			q.Receipt = changedCopy(q.Receipt, spoil)
			q.name += ", its receipt: " + how
		} else {
			q = q.withFile(changedCopy(q.Options["file"].(string), spoil))
			q.name += ", its file: " + how
		}
		questions = append(questions, q)
	}
	for i, got := range askPackage(t, valid) {
		if got.Result != record.Valid {
			t.Errorf("%s: without an alteration, the package says %+v", valid[i].name, got)
		}
	}
	for i, got := range askPackage(t, questions) {
		if got.Result != record.Valid {
			continue
		}
		if want := questions[i].askCommand(t, env); want.Code != got.Code {
			t.Errorf("%s: the package says %s, and the command %+v", questions[i].name, got.Code, want)
		}
	}
}

func (q packageQuestion) withFile(path string) packageQuestion {
	q.flags = slices.DeleteFunc(slices.Clone(q.flags), func(flag string) bool { return strings.HasPrefix(flag, "--file=") })
	return q.with("file", path)
}
