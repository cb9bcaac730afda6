// Package termtest opens pseudoterminals for tests on Linux.
package termtest
