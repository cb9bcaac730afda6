//go:build unix && !linux

package safefile

import "os"

func aclOf(string) string { return "" }

func setACL(*os.File, string) error { return nil }
