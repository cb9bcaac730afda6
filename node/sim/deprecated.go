package sim

import (
	"github.com/lp2pnode/lp2pnode/node/simnet"
)

// Bandwidth is the name of simnet.Bandwidth in release d2e1cd1.
//
// Deprecated: Use simnet.Bandwidth.
type Bandwidth = simnet.Bandwidth

// Latencies is the name of simnet.Latencies in release d2e1cd1.
//
// Deprecated: Use simnet.Latencies.
type Latencies = simnet.Latencies

// FiveRegions is the name of simnet.FiveRegions in release d2e1cd1.
//
// Deprecated: Use simnet.FiveRegions.
func FiveRegions() simnet.Latencies { return simnet.FiveRegions() }

// OneLAN is the name of simnet.OneLAN in release d2e1cd1.
//
// Deprecated: Use simnet.OneLAN.
func OneLAN() simnet.Latencies { return simnet.OneLAN() }

// Same is the name of EqualPower in release d2e1cd1.
//
// Deprecated: Use EqualPower.
func Same(perSecond float64) func(int) float64 { return EqualPower(perSecond) }
