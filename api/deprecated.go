package api

//lint:file-ignore SA1019 This file is about the deprecated names.

import (
	"cmp"
	"fmt"

	"github.com/danielgtaylor/huma/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// addDeprecatedRoutes adds the routes of release d2e1cd1, and describes the field via that
// chain.Source adds to its JSON.
func addDeprecatedRoutes(r *routes, h *handlers) {
	list := operation(deprecatedRoutes, "GET /v1/reorganisations", "reorganisations", "Deprecated: use /v1/reorgs")
	one := operation(deprecatedRoutes, "GET /v1/reorganisations/{number}", "reorganisation", "Deprecated: use /v1/reorgs/{number}",
		independentOfLag, readsPage)
	list.Deprecated, one.Deprecated = true, true
	add(r, list, h.reorgs)
	add(r, one, h.reorg)
	r.OpenAPI().Components.Schemas.Map()["Source"].Properties["via"] = &huma.Schema{Type: huma.TypeString, Deprecated: true, Description: "use origin"}
}

func withDeprecatedStatus(s client.Status) client.Status {
	s.SeenAs, s.MiningHeld, s.WritesHeld = s.ObservedAddrs, s.MiningPaused, s.WritesPaused
	return s
}

// Events of peers, and their reasons, that release d2e1cd1 names differently.
var (
	deprecatedEvents  = map[string]string{"disconnected": "left", "penalized": "offended", "unbanned": "lifted"}
	deprecatedReasons = map[string]string{"manual": "by hand", "no blocks": "no bodies", "pruned": "trimmed"}
)

func withDeprecatedPeer(p client.Peer) client.Peer {
	p.Deeds = convert(p.Events, func(e client.PeerEvent) client.Deed {
		return client.Deed{
			Act: cmp.Or(deprecatedEvents[e.Event], e.Event), Reason: cmp.Or(deprecatedReasons[e.Reason], e.Reason),
			Detail: e.Detail, At: e.At, Times: e.Times,
		}
	})
	return p
}

func withDeprecatedUnbanned(u client.Unbanned) client.Unbanned {
	u.Lifted = u.Unbanned
	return u
}

func withDeprecatedCheck(c client.ReceiptCheck, onBestChain bool) client.ReceiptCheck {
	c.OnBestChain = onBestChain
	c.Trusted = fmt.Sprintf("block %s is not on this node's best chain: compare it with a hash that you trust", c.Tip.Hash)
	if onBestChain {
		c.Trusted = fmt.Sprintf("this node, which has block %s on its best chain", c.Tip.Hash)
	}
	return c
}

// deprecatedMetrics returns the metrics of the API under the names of release d2e1cd1.
func deprecatedMetrics(l *limits) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "lp2pnode_api_events_clients",
		Help: "Deprecated: use lp2pnode_api_event_streams.",
	}, func() float64 { return float64(len(l.streams.slots)) })
}
