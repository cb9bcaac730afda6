package tsa

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// The codes of the check of /readyz.
	codeExpiring = "tsa_expiring"
	codeInvalid  = "tsa_invalid"

	// watchInterval is short, because a timer does not follow a clock that is set.
	watchInterval = time.Minute

	metricPrefix = "lp2pnode_serve_tsa_"
	granted      = "granted"
)

// failureNames are those of RFC 3161.
var failureNames = map[timestamp.Failure]string{
	timestamp.BadAlgorithm:        "badAlg",
	timestamp.BadRequest:          "badRequest",
	timestamp.BadDataFormat:       "badDataFormat",
	timestamp.TimeNotAvailable:    "timeNotAvailable",
	timestamp.UnacceptedPolicy:    "unacceptedPolicy",
	timestamp.UnacceptedExtension: "unacceptedExtension",
	timestamp.SystemFailure:       "systemFailure",
}

// newReplyCounter begins with all results, so that a rate shows the first refusal too.
func newReplyCounter() *prometheus.CounterVec {
	replies := prometheus.NewCounterVec(prometheus.CounterOpts{Name: metricPrefix + "replies_total", Help: "Replies of the time-stamp authority."}, []string{"result"})
	replies.WithLabelValues(granted)
	for _, name := range failureNames {
		replies.WithLabelValues(name)
	}
	return replies
}

func (a *authority) metrics() []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: metricPrefix + name, Help: help}, value)
	}
	return []prometheus.Collector{
		a.replies,
		gauge("certificate_expiry_timestamp_seconds", "When the first certificate in the authority's chain expires.", func() float64 {
			p, _ := a.identity.bestPath(time.Now())
			return float64(p.firstToExpire().NotAfter.Unix())
		}),
		gauge("certificate_warnings", "Reasons why some clients may reject the authority's chain of certificates.", func() float64 {
			return float64(a.doubts.Load())
		}),
		gauge("certificate_expiring", "1 if a certificate in the authority's chain is near its end, and otherwise 0.", func() float64 {
			if code, _ := a.problem(); code == codeExpiring {
				return 1
			}
			return 0
		}),
		gauge("certificate_valid", "1 if all certificates in the authority's chain are valid now, and otherwise 0.", func() float64 {
			if a.ready() {
				return 1
			}
			return 0
		}),
	}
}

func (a *authority) ready() bool {
	_, err := a.identity.bestPath(time.Now())
	return err == nil
}

// problem returns the code and the detail of the check of /readyz, or two empty strings.
func (a *authority) problem() (code, detail string) {
	now := time.Now()
	p, err := a.identity.bestPath(now)
	if err != nil {
		return codeInvalid, "a certificate for time-stamps is not valid now"
	}
	if c := p.ending(now); c != nil {
		return codeExpiring, "a certificate for time-stamps expires on " + c.NotAfter.UTC().Format("2 Jan 2006 15:04 UTC")
	}
	return "", ""
}

// ending returns a certificate of the path that is near its end, or nil.
func (p path) ending(now time.Time) *x509.Certificate {
	if i := slices.IndexFunc(p, func(c *x509.Certificate) bool { return certlife.IsEnding(c, now) }); i >= 0 {
		return p[i]
	}
	return nil
}

// watch tells the operator about the certificates until ctx ends, also if no request comes.
func (a *authority) watch(ctx context.Context) {
	var logged time.Time
	var checked path
	for wasValid := true; ; {
		now := time.Now()
		p, err := a.identity.bestPath(now)
		if !slices.Equal(p, checked) { // at the start, and when another issuer takes over
			checked = p
			doubts := a.identity.doubts(now)
			a.doubts.Store(int64(len(doubts)))
			for _, doubt := range doubts {
				a.log.Warn("clients may reject the certificate for time-stamps", "error", doubt)
			}
		}
		first, due := p.firstToExpire(), now.Sub(logged) >= 24*time.Hour
		ending := p.ending(now)
		switch {
		case err != nil && (wasValid || due):
			a.log.Error("all time-stamps are refused", "error", err, "hint", "restart serve with new certificates")
			logged = now
		case err == nil && due && ending != nil:
			a.log.Warn("a certificate for time-stamps expires soon", "certificate", ending.Subject.String(), "expires", ending.NotAfter, "hint", "renew it, and restart serve")
			logged = now
		}
		wasValid = err == nil
		pause := watchInterval
		if wasValid {
			pause = min(pause-time.Second, first.NotAfter.Sub(now)) + time.Second
		}
		if !waits.Sleep(ctx, pause) {
			return
		}
	}
}
