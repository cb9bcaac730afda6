package sshagent

import (
	"context"
	"crypto"
	"io"
	"sync"
	"time"
)

// findTimeout limits the search of a Deferred key, for which nobody has to confirm anything.
const findTimeout = 5 * time.Second

// Deferred is a crypto.Signer that finds its key in the agent when it is first used. It is safe for concurrent use.
type Deferred struct{ find func() (*Key, error) }

// Named returns the key that Find would return.
func Named(socket, id string) *Deferred {
	return &Deferred{sync.OnceValues(func() (*Key, error) {
		ctx, cancel := context.WithTimeout(context.Background(), findTimeout)
		defer cancel()
		return Find(ctx, socket, id)
	})}
}

// Err returns why the key was not found, or nil.
func (d *Deferred) Err() error {
	_, err := d.find()
	return err
}

// Public implements crypto.Signer. It returns nil if the key was not found.
func (d *Deferred) Public() crypto.PublicKey {
	key, err := d.find()
	if err != nil {
		return nil
	}
	return key.Public()
}

// Sign implements crypto.Signer.
func (d *Deferred) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	key, err := d.find()
	if err != nil {
		return nil, err
	}
	return key.Sign(random, message, opts)
}

// SignContext is Key.SignContext.
func (d *Deferred) SignContext(ctx context.Context, message []byte) ([]byte, error) {
	key, err := d.find()
	if err != nil {
		return nil, err
	}
	return key.SignContext(ctx, message)
}

// CheckListed is Key.CheckListed.
func (d *Deferred) CheckListed(ctx context.Context) error {
	key, err := d.find()
	if err != nil {
		return err
	}
	return key.CheckListed(ctx)
}
