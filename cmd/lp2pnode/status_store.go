package main

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// printStore prints what fills the disk, unless the node is of an earlier release.
func printStore(out *printer, s *client.StoreUsage) {
	if s == nil {
		return
	}
	text := fmt.Sprintf("%s, growing by about %s a day", decimalSize(s.Bytes), decimalSize(s.GrowthPerDay))
	if s.DaysLeft != nil {
		text += "; the disk is full in " + daysText(*s.DaysLeft)
	}
	out.row("store", text)
	var shares []string
	for _, o := range s.Organisations {
		shares = append(shares, fmt.Sprintf("%s %.0f%%", o.Name, 100*o.Share))
	}
	if shares != nil {
		out.row("records", strings.Join(shares, ", ")+" in the last week")
	}
}

func decimalSize(bytes uint64) string {
	size, unit := float64(bytes), 0
	for ; size >= 999.5 && unit < 4; unit++ {
		size /= 1000
	}
	return fmt.Sprintf("%.3g %s", size, []string{"bytes", "kB", "MB", "GB", "TB"}[unit])
}

func daysText(days uint64) string {
	switch {
	case days == 0:
		return "less than a day"
	case days < 2*365:
		return count(days, "day")
	case days < 100*365:
		return count(days/365, "year")
	}
	return "more than 100 years"
}
