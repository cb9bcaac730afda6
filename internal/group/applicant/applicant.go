// Package applicant has the line with which a new organisation asks to join a ledger, and the checks
// before a validator votes for it.
package applicant

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// Line is the request of an administration key, and the node that may become a validator.
type Line struct {
	chain.WriterRequest
	Node chain.Address // "" if the line names none
}

// String returns NAME:KEY:SIGNATURE, and :NODE if there is one.
func (l Line) String() string {
	if l.Node == "" {
		return l.WriterRequest.String()
	}
	return l.WriterRequest.String() + ":" + string(l.Node)
}

var (
	mailQuote  = regexp.MustCompile(`(?m)^[ \t>]+`)
	lineInMail = regexp.MustCompile(`([a-z0-9.-]+:\s*(?:\w\s*){52}:(?:\s*[0-9a-f]){128})(?:\s*:((?:\s*\w){52}|\w+))?`)
)

// Find returns the line in a text, which may be a whole mail. It does not check the signature.
func Find(text string) (l Line, err error) {
	text = mailQuote.ReplaceAllString(text, "")
	var found [][2]string
	for _, m := range lineInMail.FindAllStringSubmatch(text, -1) {
		found = append(found, [2]string{input.Token(m[1]), input.Token(m[2])})
	}
	switch found = slices.Compact(found); {
	case len(found) == 0:
		l.WriterRequest, err = input.WriterRequest(text) // it says what is wrong
		return l, err
	case len(found) > 1:
		return l, errors.New("it has several requests: pass one at a time")
	}
	if l.WriterRequest, err = chain.ParseWriterRequest(found[0][0]); err != nil || found[0][1] == "" {
		return l, err
	}
	if l.Node, err = chain.ParseAddress(found[0][1]); err != nil {
		return l, fmt.Errorf("its last part is not the address of a node: %w", err)
	}
	return l, nil
}

// Ballot returns the vote that admits the organisation.
func (l Line) Ballot() chain.OrganisationBallot {
	return chain.OrganisationBallot{Administrator: l.Key, Organisation: l.Organisation}
}

const (
	catchUpTime = 10 * time.Second
	peersEvery  = 250 * time.Millisecond
)

// AwaitNode returns an error unless the line's node is a peer of node, and reaches a height within
// seconds. A validator that is behind counts as offline.
func (l Line) AwaitNode(ctx context.Context, node *client.Client, height uint64) error {
	deadline := time.After(catchUpTime)
	for tick := time.Tick(peersEvery); ; {
		peers, err := node.Peers(ctx) // which also makes the node ask for their heights
		if err != nil {
			return err
		}
		err = fmt.Errorf("the node of %s, %s, is not connected to this one: ask its operator to start it, and repeat the command", l.Organisation, l.Node)
		for _, p := range peers {
			if p.ID != string(l.Node) || p.State != client.PeerConnected {
				continue
			}
			if p.Height >= height {
				return nil
			}
			err = fmt.Errorf("the node of %s has only %d of %d blocks: repeat the command when it has caught up", l.Organisation, p.Height, height)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return err
		case <-tick:
		}
	}
}
