//go:build !linux && !darwin

package keys

import "io/fs"

func isMountedSecret(string, fs.FileInfo) bool { return false }

func isReadOnlyMount(string) bool { return false }
