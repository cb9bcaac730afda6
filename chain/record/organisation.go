package record

import "github.com/lp2pnode/lp2pnode/chain"

// checkOrganisation compares the name in a receipt with the chain and with Options.Organisation.
func (v *verifier) checkOrganisation() bool {
	if v.rules == nil {
		return true
	}
	var err error
	if v.name, err = v.rules.Organisation(v.Receipt); err != nil {
		v.conclude(NotValid, CodeForgedOrganisation, "the name of the organisation in the receipt is forged")
		v.explain("The reason: %v.", err)
		return false
	}
	want := v.Options.Organisation
	if want == "" || want == v.name || v.name == "" && v.lacksWriter() {
		return true
	}
	v.conclude(NotValid, CodeWrongSender, "the record is not from %s", want)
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
		v.onRecord += ", from " + v.name
		return
	case v.rules != nil && v.lacksWriter():
		v.explain("The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt %s", v.Receipt.Transaction.ID())
	case v.rules == nil && (v.Receipt.Writer != nil || want != ""):
		v.explain("To prove the organisation of its sender, add --genesis FILE.")
	}
	if want != "" {
		v.qualify(CodeOrganisationUnproved, "it is not proved that it is from "+want, true, NotProved)
	}
}
