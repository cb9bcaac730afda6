package main

import (
	"encoding/json/jsontext"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// printable replaces characters that could move the cursor or reorder the text: some texts
// come from other nodes.
func printable(s string) string { return screen.Printable(s) }

// shorten returns at most so many characters of a text, and its size if it is longer.
func shorten(text string, most int) string {
	if letters := []rune(text); len(letters) > most {
		return fmt.Sprintf("%s… (%d bytes)", string(letters[:most]), len(text))
	}
	return text
}

// printJSON prints v indented.
func printJSON(out io.Writer, v any) error { return jsonout.Write(out, v, jsontext.WithIndent("  ")) }

// timestampText shows Unix milliseconds as local time.
func timestampText(ms uint64) string { return time.UnixMilli(int64(ms)).Format(time.DateTime) }

// ago shows how long ago a time was, or how far it is in the future.
func ago(then time.Time) string {
	if d := time.Until(then); d > 0 {
		return "in " + durationText(d)
	}
	return durationText(time.Since(then)) + " ago"
}

// durationText shows a duration in days, in hours and minutes, or in minutes and seconds.
func durationText(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}
	return d.Round(time.Second).String()
}

// count shows a number of things, with an s unless it is one.
func count[N int | uint64](n N, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}
