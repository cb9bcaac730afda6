package record

import (
	"encoding/json"

	"github.com/lp2pnode/lp2pnode/chain"
)

// checkOrganisation compares the name in a receipt with the chain and with Options.Organisation.
func (v *verifier) checkOrganisation() bool {
	err := checkNameForm(v.Receipt.Writer)
	if err == nil && v.rules != nil {
		v.name, err = v.rules.Organisation(v.Receipt)
	}
	if err != nil {
		v.conclude(NotValid, "the name of the organisation in the receipt is forged")
		v.explain("The reason: %v.", err)
		return false
	}
	want := v.Options.Organisation
	if want == "" || v.rules == nil || want == v.name || v.name == "" && v.lacksWriter() {
		return true
	}
	v.conclude(NotValid, "the record is not from %s", want)
	switch {
	case v.name != "":
		v.explain("The receipt names %s as its organisation.", v.name)
	case v.rules.Params.Organisations == nil:
		v.explain("Chain %s has no organisations. Its records are from keys, and this one is from %s.", v.rules.Params.ChainID, v.Receipt.Transaction.From)
	default:
		v.explain("The transaction is an order to the register, and no record.")
	}
	return false
}

// checkNameForm rejects an order with another text than a name, which would become a part of the verdict.
func checkNameForm(p *chain.WriterProof) error {
	if p == nil {
		return nil
	}
	var order struct{ Organisation string }
	if err := json.Unmarshal([]byte(p.Transaction.Data), &order); err != nil {
		return err
	}
	return chain.CheckOrganisation(order.Organisation)
}

// lacksWriter reports whether a new receipt would name an organisation, although this one does not.
func (v *verifier) lacksWriter() bool {
	return v.rules.Params.Organisations != nil && v.Receipt.Transaction.To != chain.RegisterAddress
}

// addOrganisation names the organisation of a valid record, and applies Options.Organisation.
func (v *verifier) addOrganisation() {
	want := v.Options.Organisation
	switch {
	case v.name != "":
		v.Verdict.Organisation = v.name
		v.Summary += ", from " + v.name
		return
	case v.rules != nil && v.lacksWriter():
		v.explain("The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt %s", v.Receipt.Transaction.ID())
	case v.rules == nil && (v.Receipt.Writer != nil || want != ""):
		v.explain("To prove the organisation of its sender, add --genesis FILE.")
	}
	if want != "" {
		v.conclude(NotProved, "%s, but it is not proved that it is from %s", v.Summary, want)
		v.Final = false
	}
}
