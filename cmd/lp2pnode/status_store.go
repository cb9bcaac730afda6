package main

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// printStore prints what fills the disk, if the status says so.
func printStore(out *printer, s *client.StoreUsage) {
	if s == nil {
		return
	}
	text := fmt.Sprintf("%s, growing by about %s a day", decimalSize(s.Bytes), decimalSize(s.GrowthPerDay))
	if s.DaysLeft != nil {
		text += "; the disk is full in " + daysText(*s.DaysLeft)
	}
	if s.GrowthUnknown {
		text = decimalSize(s.Bytes)
	}
	out.minorRow("store", text)
	var shares []string
	for _, o := range s.Organisations {
		shares = append(shares, fmt.Sprintf("%s %.0f%%", o.Name, 100*o.Share))
	}
	if shares != nil {
		out.minorRow("records", strings.Join(shares, ", ")+" in the last week")
	}
}

func decimalSize(bytes uint64) string {
	return withUnit(float64(bytes), "bytes", "kB", "MB", "GB", "TB")
}

// withUnit gives an amount with three digits. Each unit is a thousand times the one before it.
func withUnit(amount float64, units ...string) string {
	for amount >= 999.5 && len(units) > 1 {
		amount /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.3g %s", amount, units[0])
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
