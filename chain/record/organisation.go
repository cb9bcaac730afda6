package record

import "github.com/lp2pnode/lp2pnode/chain"

// otherOrganisation is the detail of CodeWrongSender if the receipt fails Options.Organisation.
type otherOrganisation struct{}

// checkOrganisation compares the name in a receipt with the chain and with Options.Organisation.
func (r *report) checkOrganisation() {
	if r.rules == nil {
		return
	}
	var err error
	r.organisation, err = r.rules.Organisation(r.receipt)
	switch {
	case err != nil:
		r.add(NotValid, CodeForgedOrganisation, err)
	case r.Organisation == "" || r.Organisation == r.organisation || r.organisation == "" && r.lacksWriter():
	default:
		r.add(NotValid, CodeWrongSender, otherOrganisation{})
	}
}

// lacksWriter reports whether a new receipt would name an organisation, although this one does not.
func (r *report) lacksWriter() bool {
	return r.rules.Params.Organisations != nil && r.receipt.Transaction.To != chain.SystemAddress
}

// checkOrganisationProved notes that a proved receipt neither meets nor fails Options.Organisation.
func (r *report) checkOrganisationProved() {
	if r.isProved() && r.Organisation != "" && r.organisation == "" && (r.rules == nil || r.lacksWriter()) {
		r.add(NotProved, CodeOrganisationUnproved, nil)
	}
}
