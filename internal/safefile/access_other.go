//go:build !unix

package safefile

import "os"

// ReadersOf returns Public, because a new file inherits the rights of its directory.
func ReadersOf(_, _ string) Access { return Public }

// AccessOf returns Public, because a new file inherits the rights of its directory.
func AccessOf(string) Access { return Public }

func (Access) grant(*os.File) error { return nil }
