package tsa

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

const (
	// warnBefore is how long before the end of a certificate the log begins to warn, once a day.
	warnBefore = 30 * 24 * time.Hour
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
		switch {
		case err != nil && (wasValid || due):
			a.log.Error("all time-stamps are refused", "error", err, "hint", "restart serve with new certificates")
			logged = now
		case err == nil && due && first.NotAfter.Sub(now) < warnBefore:
			a.log.Warn("a certificate for time-stamps expires soon", "certificate", first.Subject.String(), "expires", first.NotAfter, "hint", "renew it, and restart serve")
			logged = now
		}
		wasValid = err == nil
		pause := watchInterval
		if wasValid {
			pause = min(pause-time.Second, first.NotAfter.Sub(now)) + time.Second
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}
