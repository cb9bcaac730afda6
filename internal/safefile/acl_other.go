//go:build unix && !linux

package safefile

func hasACL(string) bool { return false }
