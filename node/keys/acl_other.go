//go:build !linux

package keys

func isPrivateByACL(string) bool { return false }
