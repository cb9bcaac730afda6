//go:build !linux

package tcpstat

import "errors"

func ask(uintptr) (Counts, error) { return Counts{}, errors.ErrUnsupported }
