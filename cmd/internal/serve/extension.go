package serve

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
)

// Extension is a further service in the process of a Server, such as the time-stamp authority.
type Extension struct {
	Routes  []Route
	Metrics []prometheus.Collector

	// Check names a check of /readyz, which passes while Ready is true. Everybody may read Fix.
	Check, Fix string
	Ready      func() bool
	// Problem returns the code and the detail of that check, which may warn while it still passes.
	Problem func() (code, detail string)

	// Run runs beside Serve, until its context ends.
	Run func(context.Context)
}

// Extend adds an extension. Call it before Serve.
func (s *Server) Extend(e Extension) {
	for _, route := range e.Routes {
		s.Handle(route)
	}
	s.metrics.registry.MustRegister(e.Metrics...)
	s.extensions = append(s.extensions, e)
}
