package chain_test

import "github.com/lp2pnode/lp2pnode/chain"

// withOrganisation returns a chain on which Alice is the administration key of north, and Bob the validator.
func withOrganisation(s fixture) fixture {
	p := s.rules.Params
	p.MaxDataBytes, p.Validators, p.Organisations = 2048, chain.Validators{bob.address: 1}, map[string]chain.Address{"north": alice.address}
	rules, err := chain.NewRules(p)
	if err != nil {
		panic(err)
	}
	s = fixture{rules: rules, state: rules.GenesisState(), accounts: accountMap{}}
	for _, c := range rules.GenesisAccounts() {
		s.accounts[c.Address] = c.New
	}
	return s
}

var writerViolations = []violation{
	{chain.RuleWriter, invalidState, "a stranger", func(s fixture) error {
		return withOrganisation(s).txs(dave, chain.Transaction{Data: "a record"})
	}},
	{chain.RuleWriter, invalidState, "a record of a validator", func(s fixture) error {
		return withOrganisation(s).txs(bob, chain.Transaction{Data: "a record"})
	}},
	{chain.RuleSystemAccount, invalidState, "a request for another chain", func(s fixture) error {
		order := chain.AddWriterOrder(s.rules.SignWriterRequest("north", dave.seed))
		return withOrganisation(s).txs(alice, chain.Transaction{To: chain.SystemAddress, Data: order})
	}},
}
