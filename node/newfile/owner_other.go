//go:build !unix

package newfile

// inheritOwner does nothing: on Windows, a new file inherits the rights of its directory.
func inheritOwner(string) error { return nil }
