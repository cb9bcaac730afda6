//go:build !linux

package tcpstat

import "errors"

const isSupported = false

func ask(uintptr) (Counts, error) { return Counts{}, errors.ErrUnsupported }
