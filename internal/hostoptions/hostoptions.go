// Package hostoptions carries libp2p options to a function that makes a host of its own, and whose signature is released.
package hostoptions

import (
	"context"

	"github.com/libp2p/go-libp2p"
)

type key struct{}

// With returns a context whose hosts get these options, such as those of a simulated network.
func With(ctx context.Context, options []libp2p.Option) context.Context {
	return context.WithValue(ctx, key{}, options)
}

// Of returns the options of a context, or nil.
func Of(ctx context.Context) []libp2p.Option {
	options, _ := ctx.Value(key{}).([]libp2p.Option)
	return options
}
