package api

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

type verifyInput struct {
	From     string   `query:"from" doc:"address that must have signed the record, or organisation that must have written it"`
	Trust    string   `query:"trust" doc:"hash of a block to which the receipt must lead; only another final block of this node overrules it"`
	Name     string   `query:"name" doc:"name that the file must have on record"`
	Subject  string   `query:"subject" doc:"subject that the record must be about"`
	Recovery []string `query:"recovery" doc:"hashes of the recoveries of validators that you trust, with commas between them"`
	Text     string   `query:"text" doc:"text that must be on record"`
	Current  bool     `query:"current" doc:"require that the record is neither replaced nor withdrawn nor of a stolen key"`
	Accept   []string `query:"accept" doc:"codes of findings whose reason you know, with commas between them; stolen and log_forked are then only warnings"`
	Body     canonicalJSON[chain.Receipt]
}

// Resolve refuses the demands that the route would otherwise drop without a word.
func (in *verifyInput) Resolve(ctx huma.Context) (errs []error) {
	address := ctx.URL()
	query := address.Query()
	for _, name := range []string{"from", "trust", "name", "subject", "text", "current"} {
		if query.Has(name) && query.Get(name) == "" { // cleanQuery has made ?current alone true
			errs = append(errs, &huma.ErrorDetail{Location: "query." + name, Message: "it is empty: give the value that you require, or leave the parameter out"})
		}
	}
	for _, name := range []string{"file", "sha256", "complete", "exclude", "genesis", "predecessor", "policy"} {
		if query.Has(name) {
			errs = append(errs, &huma.ErrorDetail{Location: "query." + name, Message: "this route cannot check that: use lp2pnode verify"})
		}
	}
	return errs
}

func (in *verifyInput) options() (o record.Options, err error) {
	if o.FileName, o.Text, o.Current = in.Name, in.Text, in.Current; in.Subject != "" {
		if o.Subject, err = record.CleanSubject(in.Subject); err != nil {
			return o, fmt.Errorf("query.subject: %w", err)
		}
	}
	if in.Trust != "" {
		hash, err := people.Hash(in.Trust)
		if err != nil {
			return o, fmt.Errorf("query.trust: %w", err)
		}
		o.Trust = &hash
	}
	if o.Accept, err = record.ParseAccept(in.Accept); err != nil {
		return o, fmt.Errorf("query.accept: %w", err)
	}
	for _, text := range in.Recovery {
		hash, err := people.Hash(text)
		if err != nil {
			return o, fmt.Errorf("query.recovery: %w", err)
		}
		o.Recoveries = append(o.Recoveries, hash)
	}
	return o, nil
}

// verifyReceipt returns the verdict for somebody who trusts this node. A receipt whose parts do
// not fit together is an error.
func (h *handlers) verifyReceipt(ctx context.Context, in *verifyInput) (*output[client.ReceiptCheck], error) {
	o, err := in.options()
	if err != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, "%v", err)
	}
	if o.From, o.Organisation, err = h.issuer(in.From); err != nil {
		return nil, err
	}
	cost, err := h.decodingCost(in.Body, h.maxContent()+h.handovers.of(h.node.Store()))
	if err != nil {
		return nil, explainOtherKind(in.Body, err)
	}
	// The receipt is decoded twice, and the check reads other routes.
	if err := reserve(ctx, 2*cost+h.receiptCost()+recordsCost); err != nil {
		return nil, err
	}
	r, err := record.ParseReceiptOfAnyVersion(in.Body)
	if err != nil {
		return nil, explainOtherKind(in.Body, err)
	}
	local := &localTransport{routes: h.routes}
	v, err := job.Verify(ctx, "", job.VerifyOptions{Options: o, Receipt: bytes.NewReader(in.Body), Client: localClient(local), NodeName: "this node"})
	if err != nil {
		return nil, err
	}
	if local.failure != nil {
		return nil, local.failure
	}
	if slices.ContainsFunc(v.Findings(), func(f record.Finding) bool { return f.Code == record.CodeNodeSilent }) {
		return nil, newProblem(http.StatusServiceUnavailable, "this node cannot read its chain at present: try again later, or ask another node")
	}
	check := client.ReceiptCheck{
		Transaction: v.Receipt.Transaction.ID(),
		Height:      r.Header.Height,
		Index:       r.TxIndex,
		Block:       r.Header.Hash,
		Tip:         r.Tip.Cursor(),
		Proved:      v.Result == record.Valid,
		Detail:      v.String(),
	}
	check.Result, check.Basis, check.Final, check.Date = string(v.Result), v.Basis, v.Final, v.Date
	check.Code, check.Status, check.Notice, check.Organisation = v.Code, v.Status, v.Notice, v.Organisation
	check.Findings, check.CutOff = new(v.Findings()), v.CutOff
	if unnamed := v.UnnamedRecoveries(); unnamed != nil {
		check.Recoveries = &unnamed
	}
	return ok(check), nil
}

// otherKinds are the receipts that the command checks, and the route does not.
var otherKinds = map[record.Format]string{
	record.Archive:   "the receipt file of an archive",
	record.Log:       "the receipt file of a log",
	record.ItemProof: "the proof of one item",
}

// explainOtherKind adds to the error about a body that the command can check it, if that may be so.
func explainOtherKind(body []byte, why error) error {
	format, _, _ := record.Detect(bytes.NewReader(body)) // empty after an error
	kind := otherKinds[format]
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		kind = "a proof in HTML or a time-stamp"
	}
	if kind == "" {
		return why
	}
	return fmt.Errorf("this route checks only the receipt of one record: for %s, use lp2pnode verify (%w)", kind, why)
}
