//go:build !unix

package safefile

import "os"

// ReadersOf returns Public, because a new file inherits the rights of its directory.
func ReadersOf(_, _ string) Access { return Public }

// Narrow does nothing, because a new file inherits the rights of its directory.
func (*Access) Narrow(string, bool) {}

// Grant does nothing, because a new file inherits the rights of its directory.
func (*Locked) Grant(Access) error { return nil }

// AccessOf returns Public, because a new file inherits the rights of its directory.
func AccessOf(string) Access { return Public }

func (Access) grant(*os.File) error { return nil }
