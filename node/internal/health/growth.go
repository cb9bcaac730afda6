package health

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/usage"
)

// ForecastDays is how long before the disk is full the note about it appears. It leaves time to order a larger one.
const ForecastDays = 183

const moreSpace = "move the node to a larger disk (lp2pnode help directories)"

// DaysLeft returns when the growth of the last week will have used up the chain's disk, or +Inf.
func (d *Disk) DaysLeft() float64 {
	if d.RoomUnknown || d.Week.BytesPerDay == 0 {
		return math.Inf(1)
	}
	return float64(d.Room) / d.Week.BytesPerDay
}

// Notes returns what is no problem yet, and so has no row in package condition. It needs only Params and Disk.
func Notes(f *Facts) []Check {
	d := &f.Disk
	if d.DaysLeft() > ForecastDays || d.Growth != nil { // The warning says more.
		return nil
	}
	detail := fmt.Sprintf("at the %s a day of the last %s, the disk is full in %s%s",
		sizeText(d.Week.BytesPerDay), periodText(d.Week.Age), daysText(d.DaysLeft()), describeWriters(d.Week.Writers))
	return []Check{{Name: "growth", Code: "disk_forecast", Detail: detail, Fix: f.growthFix(&d.Week, d.Week.Producers)}}
}

// Growth returns a warning while the blocks would fill the disk within a week.
func Growth(f *Facts) []Check {
	g := f.Disk.Growth
	if g == nil {
		return nil
	}
	recent := cmp.Or(f.Disk.Hour, &f.Disk.Week)
	var producers []usage.Share // of all branches, which a faulty one may fill
	for _, s := range g.Shares {
		producers = append(producers, usage.Share{Name: string(s.Producer), Fraction: s.Fraction})
	}
	return []Check{failed(condition.DiskFilling, f.growthFix(recent, producers), "blocks of %.1f GB a day would fill the disk in %s%s; their producers are %s",
		float64(g.BytesPerDay)/1e9, g.FullIn.Round(time.Minute), describeWriters(recent.Writers), describeShares(g.Shares))}
}

// growthFix returns the advice for the likeliest cause of the growth.
func (f *Facts) growthFix(s *usage.Sample, producers []usage.Share) string {
	limit := "--record-rate"
	if f.Params.Organisations == nil {
		limit = "--free-rate and --min-fee"
	}
	pace := f.Disk.MaxPace
	isPaceUseful := s.Overhead > 0.5 && s.PairsPerSecond*pace.Seconds() > 1.2
	hasBusyWriter := s.Overhead < 0.9 && len(s.Writers) > 0 && s.Writers[0].Fraction > 0.5 // Otherwise the blocks are empty.
	switch {
	case len(producers) > 0 && f.producesTooMuch(producers[0]):
		return fmt.Sprintf("validator %s has made %.0f%% of the growth, far more than its share of the power: ask its operator why (lp2pnode help validators), or %s",
			producers[0].Name, 100*producers[0].Fraction, moreSpace)
	case isPaceUseful:
		return fmt.Sprintf("%.0f%% of the growth are pairs of blocks and not records: set --pace %s on all validators (lp2pnode help consensus), or %s", 100*s.Overhead, pace, moreSpace)
	case hasBusyWriter:
		return fmt.Sprintf("ask %s to record in batches (lp2pnode help logs), limit the growth with %s on all nodes (lp2pnode help consensus), or %s", s.Writers[0].Name, limit, moreSpace)
	}
	return fmt.Sprintf("%s, or limit the growth with %s on all nodes (lp2pnode help consensus)", moreSpace, limit)
}

// producesTooMuch reports whether a validator has made more than half of what the others should have made, besides its
// own part. Stepping in for those that are offline gives it less.
func (f *Facts) producesTooMuch(producer usage.Share) bool {
	validators := f.Disk.Validators
	if !f.Params.HasSchedule() || len(validators) < 2 {
		return false
	}
	due := float64(validators[chain.Address(producer.Name)]) / float64(validators.Total())
	return producer.Fraction > due+(1-due)/2
}

// describeWriters continues a sentence with the writers that have the largest shares, if there are any.
func describeWriters(writers []usage.Share) string {
	const most = 4
	if len(writers) == 0 {
		return ""
	}
	var parts []string
	for _, w := range writers[:min(len(writers), most)] {
		parts = append(parts, fmt.Sprintf("%s (%.0f%%)", w.Name, 100*w.Fraction))
	}
	if len(writers) > most {
		parts = append(parts, "and others")
	}
	return "; the records are from " + strings.Join(parts, ", ")
}

func sizeText(bytes float64) string {
	if bytes < 1e9 {
		return fmt.Sprintf("%.1f MB", bytes/1e6)
	}
	return fmt.Sprintf("%.1f GB", bytes/1e9)
}

// daysText rounds down, as the status does.
func daysText(days float64) string {
	switch {
	case days < 1:
		return "less than a day"
	case days < 2:
		return "1 day"
	}
	return fmt.Sprintf("%d days", int(days))
}

// periodText names the period of a sample after "the last". age is 0 unless the chain is younger than a week.
func periodText(age time.Duration) string {
	switch hours := int(math.Round(age.Hours())); {
	case age == 0:
		return "week"
	case hours <= 1:
		return "hour"
	case hours < 48:
		return fmt.Sprintf("%d hours", hours)
	default:
		return fmt.Sprintf("%.0f days", age.Hours()/24)
	}
}
