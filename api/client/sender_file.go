package client

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// MaxPaymentFile is the size in bytes of the largest file that [Sender.SignFile] writes.
const MaxPaymentFile = 256 << 20

// SignFileOptions are the options of [Sender.SignFile].
type SignFileOptions struct {
	// Nonce, if not nil, is the nonce of the first payment, even if another file or transaction has it.
	Nonce *uint64
}

// SignedFile describes a file that [Sender.SignFile] has written.
type SignedFile struct {
	From       chain.Address `json:"from"`
	Count      int           `json:"count"`
	Total      uint64        `json:"total"` // of the amounts
	Fees       uint64        `json:"fees"`
	FirstNonce uint64        `json:"first_nonce"`
	NextNonce  uint64        `json:"next_nonce"` // after the last payment

	Warnings []string `json:"-"` // what to consider before the file is submitted
}

// SignFile signs payments with consecutive nonces, writes them to a new file, and sends nothing. Of each payment, you set only
// To, Amount and Data. [Client.SubmitFile] pays each of them once, however often you call it. If the file exists, the error
// matches [fs.ErrExist], so a program that runs again can go on to submit it. If a payment cannot be signed, nothing is
// written, and a *PaymentFileError has its number.
//
// The file is open until its nonces are settled, and SenderConfig.Dir reserves them until then. A later file comes after it,
// and other new transactions are refused with [CodeReserved] until the node has the payments. To give a file up, destroy it,
// and remove the reservation that the refusal names.
//
// With SignFileOptions.Nonce, the Sender needs no SenderConfig.Dir, and with SenderConfig.Rules its client may be nil. Equal
// payments, nonces and fees give the same file.
func (s *Sender) SignFile(ctx context.Context, path string, opts SignFileOptions, payments ...chain.Transaction) (*SignedFile, error) {
	ctx = KeepTrying(guard.OnlyTrusted(ctx), s.cfg.RetryFor, nil)
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if err := safefile.Check(path); errors.Is(err, safefile.ErrExists) { // Its advice to choose another name would pay twice.
		return nil, fmt.Errorf("nothing was signed into %s: %w", path, fs.ErrExist)
	} else if err != nil {
		return nil, err
	}
	if len(payments) == 0 {
		return nil, errors.New("there is no payment to sign")
	}
	d := &driver{Sender: s, fees: map[int]uint64{}}
	if err := d.openForFile(ctx, opts); err != nil {
		return nil, err
	}
	if err := d.box.Lock(ctx, s.cfg.RetryFor); err != nil {
		return nil, &codedError{err, CodeOutbox, errors.Is(err, outbox.ErrBusy)}
	}
	defer d.box.Unlock()
	f := &SignedFile{From: s.from, Count: len(payments)}
	if f.FirstNonce, err = d.firstNonceOfFile(ctx, opts); err != nil {
		return nil, err
	}
	f.NextNonce = f.FirstNonce + uint64(len(payments))
	content, err := d.signLines(ctx, f, payments)
	if err != nil {
		return nil, err
	}
	f.Warnings = d.doubtsAboutFile(f)
	reservation := outbox.Reservation{File: path, First: f.FirstNonce, Next: f.NextNonce}
	// Whoever reads the file can submit it, but it may have to go to a USB stick, which has no permissions.
	if err := d.box.Reserve(reservation, func() error { return safefile.WriteEncrypted(path, content) }); err != nil {
		return nil, err
	}
	return f, nil
}

// openForFile sets the rules and the outbox, also without a node.
func (d *driver) openForFile(ctx context.Context, opts SignFileOptions) error {
	isOffline := d.client == nil && d.cfg.Rules != nil
	switch {
	case opts.Nonce == nil && isOffline:
		return errors.New("the next nonce is not known without a node: name the nonce of the first payment")
	case opts.Nonce == nil && d.cfg.Dir == "":
		return lasting(CodeOutbox, "the nonces of a file cannot be reserved without a directory for the outbox")
	case isOffline:
		d.rules = d.cfg.Rules
		d.box = outbox.New(d.boxDir(d.rules), d.rules)
		return d.badKey
	}
	return d.connect(ctx)
}

// signLines returns the content of a file, and adds its amounts and fees to f.
func (d *driver) signLines(ctx context.Context, f *SignedFile, payments []chain.Transaction) (content []byte, _ error) {
	checked := map[chain.Address]bool{}
	for i, p := range payments {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !checked[p.To] {
			if err := payee.CheckSigner(p.To); err != nil {
				return nil, &PaymentFileError{uint64(i + 1), err}
			}
			checked[p.To] = true
		}
		tx, err := d.signForFile(ctx, chain.Transaction{From: d.from, To: p.To, Amount: p.Amount, Data: p.Data, Nonce: f.FirstNonce + uint64(i)})
		if err != nil {
			return nil, &PaymentFileError{uint64(i + 1), err}
		}
		f.Total += tx.Amount
		f.Fees += tx.Fee
		if f.Total+f.Fees > canonical.MaxInteger {
			return nil, fmt.Errorf("the first %d payments add up to more coins than an account can have", i+1)
		}
		content = append(append(content, tx.Raw()...), '\n')
		if len(content) > MaxPaymentFile {
			return nil, fmt.Errorf("only the first %d payments fit into a file of %d MiB: divide them among several files", i, MaxPaymentFile>>20)
		}
	}
	return content, nil
}

// signForFile gives a payment its fee and a plain signature. Unlike a hedged one, that lets the user sign a lost file again.
func (d *driver) signForFile(ctx context.Context, t chain.Transaction) (_ *chain.Transaction, err error) {
	var lowest uint64
	if d.client != nil {
		if lowest, err = d.setFee(ctx, &t); err != nil {
			return nil, err
		}
	} else if d.cfg.Fee != nil {
		t.Fee = *d.cfg.Fee
	}
	if err := d.checkFormAndFee(t, lowest); err != nil {
		return nil, err
	}
	if d.external != nil {
		return signer.Transaction(d.rules, t, d.external)
	}
	t.Signature = chain.Signature(ed25519.Sign(d.key, t.SignedBytes(d.rules.Genesis().Hash)))
	return chain.NewTransaction(t), nil
}
