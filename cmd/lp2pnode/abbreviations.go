package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// errNoMatch means that a complete search has found nothing for an abbreviation.
var errNoMatch = errors.New("matches")

// kindNames are the kinds of identifiers, as messages name them.
var kindNames = map[abbrev.Kind]string{
	abbrev.Block: "block", abbrev.Transaction: "transaction", abbrev.Account: "account", abbrev.SHA256: "recorded hash",
}

// expand returns the one full value of these kinds that an abbreviation stands for at a node.
func (c *cli) expand(ctx context.Context, node *client.Client, text string, kinds ...abbrev.Kind) (string, error) {
	result, err := searchNode(ctx, node, text, kinds...)
	if err != nil {
		return "", err
	}
	if result.Behind != "" {
		return "", fmt.Errorf("nothing at %s %w %s yet, but the node may lack the latest blocks, because %s: try again later, or ask another node with --api",
			node.Redacted(), errNoMatch, text, result.Behind)
	}
	return c.onlyMatch(result.Result, text, "at "+node.Redacted(), kinds...)
}

// nodeMatches is the response of GET /v1/lookup.
type nodeMatches struct {
	abbrev.Result
	Behind string `json:"behind"` // if nothing matches: why the node may not have the value yet
}

// searchNode asks a node for the matches of an abbreviation, and checks that they do match.
func searchNode(ctx context.Context, node *client.Client, text string, kinds ...abbrev.Kind) (result nodeMatches, err error) {
	query := url.Values{"q": {text}}
	for _, kind := range kinds {
		query.Add("kind", string(kind))
	}
	raw, err := node.Raw(ctx, "/v1/lookup", query)
	if err != nil {
		return result, err
	}
	if err := json.Unmarshal(raw, &result); err != nil {
		return result, fmt.Errorf("cannot read the matches of %s from %s: %w", text, node.Redacted(), err)
	}
	for _, m := range result.Matches {
		p, valid := abbrev.Parse(m.Kind, text)
		if !valid || !slices.Contains(kinds, m.Kind) || !p.Matches(m.ID) {
			return result, fmt.Errorf("the node at %s answered with %.80q, which does not match %s", node.Redacted(), m.ID, text)
		}
	}
	return result, nil
}

// onlyMatch returns the match of a search, or else an error that lists the candidates. It says if the
// search has reached its bound. where completes "no block …".
func (c *cli) onlyMatch(result abbrev.Result, text, where string, kinds ...abbrev.Kind) (string, error) {
	var names []string
	for _, kind := range kinds {
		names = append(names, kindNames[kind])
	}
	what := strings.Join(names, " or ")
	const advice = "pass more of its start, or the full value, which lists show with --wide"
	switch {
	case len(result.Matches) == 0 && result.Complete:
		return "", fmt.Errorf("no %s %s %w %s: check it, or pass the full value, which lists show with --wide", what, where, errNoMatch, text)
	case len(result.Matches) == 0:
		return "", usagef("the search for %s %s reached its bound without a match: %s", what, text, advice)
	case len(result.Matches) == 1:
		if !result.Complete {
			fmt.Fprintf(c.err, "warning: the search reached its bound, so %s may also stand for another %s\n", text, what)
		}
		return result.Matches[0].ID, nil
	}
	list := problems{fmt.Errorf("%s is ambiguous: pass one of these, or more of its characters", text)}
	for _, m := range result.Matches {
		line := fmt.Sprintf("  %s %s", kindNames[m.Kind], m.ID)
		if m.Height != nil {
			line += fmt.Sprintf(" at height %d", *m.Height)
		}
		list = append(list, errors.New(line))
	}
	if !result.Complete {
		list = append(list, errors.New("the search reached its bound, so there may be more"))
	}
	return "", usageError{list}
}

// blockRef expands the abbreviation of a block's hash, and leaves any other text as it is.
func (c *cli) blockRef(ctx context.Context, node *client.Client, text string) (string, error) {
	if isHeight(text) || !abbrev.Expandable(abbrev.Block, text) {
		return text, nil
	}
	return c.expand(ctx, node, text, abbrev.Block)
}

// transactionID reads the ID of a transaction, which may be abbreviated.
func (c *cli) transactionID(ctx context.Context, node *client.Client, text string) (id chain.Hash, err error) {
	if abbrev.Expandable(abbrev.Transaction, text) {
		text, err = c.expand(ctx, node, text, abbrev.Transaction)
	}
	if err != nil {
		return id, err
	}
	return parseID(text)
}

// lookUpAddress is like address, but also accepts an abbreviation, which no name of a key resembles.
// It searches the user's keys, and the node unless that is nil.
func (k *keyring) lookUpAddress(ctx context.Context, node *client.Client, text string) (_ chain.Address, err error) {
	if !abbrev.Expandable(abbrev.Account, text) {
		return k.address(text)
	}
	result, where := nodeMatches{Complete: true}, "among your keys"
	if node != nil {
		where += " or at " + node.Redacted()
		result, err = searchNode(ctx, node, text, abbrev.Account)
	}
	if err != nil {
		return "", err
	}
	pattern, _ := abbrev.Parse(abbrev.Account, text)
	entries, _ := k.list() // key list reports the files that cannot be read
	for _, e := range entries {
		own := abbrev.Match{Kind: abbrev.Account, ID: string(e.Address)}
		if pattern.Matches(own.ID) && !slices.Contains(result.Matches, own) {
			result.Matches = append(result.Matches, own)
		}
	}
	id, err := k.onlyMatch(result.Result, text, where, abbrev.Account)
	return chain.Address(id), err
}

// lookUpKey is like choose, but also accepts the abbreviation of an address.
func (k *keyring) lookUpKey(ctx context.Context, text string) (keys.Entry, error) {
	if !abbrev.Expandable(abbrev.Account, text) {
		return k.choose(text)
	}
	address, err := k.lookUpAddress(ctx, nil, text)
	if err != nil {
		return keys.Entry{}, err
	}
	return k.choose(string(address))
}

// expandUnlessFile returns the hash of the block or transaction that a name abbreviates. The name of
// a file stays, and so does any other text.
func (c *cli) expandUnlessFile(ctx context.Context, node *client.Client, name string) (string, error) {
	_, err := os.Lstat(name)
	if !errors.Is(err, fs.ErrNotExist) || !abbrev.Unmistakable(abbrev.Hash, name) {
		return name, nil
	}
	hash, err := c.expand(ctx, node, name, abbrev.Block, abbrev.Transaction)
	if errors.Is(err, errNoMatch) {
		return "", fmt.Errorf("there is no such file, and %w", err)
	}
	return hash, err
}
