package audit

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

func (e *export) addWords(v *ExportVerdict) {
	for i, f := range v.Findings {
		v.Findings[i].Text = e.describe(f)
	}
	subject, claim := fmt.Sprintf("the export of %s", v.From), ""
	if v.Nonces != nil {
		subject += " with " + v.Nonces.named("nonce")
		claim = fmt.Sprintf("the export has every transaction of %s with %s, from %s to %s", v.From, v.Nonces.named("nonce"), date(v.Since), date(v.Until))
	}
	v.Summary = v.headline(subject, claim)
	v.Basis = strings.Join(e.basis(v), " ")
}

func (e *export) describe(f Finding) string {
	if f.IsPassedOn() {
		return describeShared(f)
	}
	switch f.Code {
	case CodeNonceMissing:
		text := fmt.Sprintf("%s %s missing, which the key sent%s", f.Nonces.named("nonce"), f.Nonces.verb("is", "are"), f.when())
		if f.Since.IsZero() && f.Nonces.First > 0 {
			text += "; no receipt is earlier than the period, so lower nonces may be missing too"
		}
		return text
	case CodeNonceConflict:
		return fmt.Sprintf("%s and %s, with %s, cannot both be in one chain", f.Receipt, f.Other, f.Nonces.named("nonce"))
	case CodePeriodOpen:
		return fmt.Sprintf("the period is not closed, because the last receipt is of %s and %s is missing or not sent yet", date(f.Since), f.Nonces.named("nonce"))
	case CodeKeyGoesOn:
		return fmt.Sprintf("the node also has the key's later %s", f.Nonces.named("nonce"))
	case CodeKeyBeganEarlier:
		return fmt.Sprintf("the node also has the key's earlier %s", f.Nonces.named("nonce"))
	case record.CodeNoTrust:
		return "the genesis file is missing, without which nothing shows that the key has signed the transactions, or that the chain has validators"
	case CodeNoValidators:
		return fmt.Sprintf("chain %s has no validators, so its receipts cannot prove that an export is complete", e.Genesis.Params.ChainID)
	case CodeNotFinal:
		return fmt.Sprintf("%s does not prove that the block of %s is final", f.Receipt, f.Nonces.named("nonce"))
	case CodeOtherSender, record.CodeWrongSender:
		return fmt.Sprintf("%s is the receipt of another key, and was not checked", f.Receipt)
	case record.CodeOtherBlock:
		return fmt.Sprintf("the node has another final block than %s, with %s", f.Receipt, f.Nonces.named("nonce"))
	case record.CodeNodeLacksBlock:
		return fmt.Sprintf("the node does not have the block of %s yet", f.Receipt)
	}
	return describeShared(f)
}

func (e *export) basis(v *ExportVerdict) (sentences []string) {
	say := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }
	if v.Result == record.Valid {
		say("This depends on the genesis file: the validators of chain %s made the block of each receipt final, and a nonce counts the earlier transactions of its key.", e.Genesis.Params.ChainID)
	}
	switch {
	case v.Result != record.Valid:
	case e.asked && !v.has(record.CodeNodeSilent):
		say("The node at %s has the same blocks.", e.Client.Redacted())
	case e.Policy == nil:
		say("The file cannot show whether those validators had been replaced before, which only a node or witnesses can rule out.")
	}
	sentences = append(sentences, e.period.describe(e.revoked && !e.end.isKnown())...)
	sentences = append(sentences, e.end.describe()...)
	if v.Result == record.Valid && !e.period.Until.IsZero() {
		say("The required period has %s.", count(v.InPeriod, "transaction"))
	} else if v.Result == record.Valid && !e.period.Since.IsZero() {
		say("The required period has no end, and has %s up to the last receipt.", count(v.InPeriod, "transaction"))
	}
	if e.Genesis == nil {
		say("Only the genesis file of the chain, or one of its nodes, can prove the receipts.")
	}
	if v.has(CodeNoValidators) {
		say("Without validators no block is final, so each receipt could belong to another branch. Ask a node that you trust for the list instead.")
	}
	if v.has(CodeNonceMissing) || v.has(CodeNotFinal) {
		say("Ask for a new export, which any node of the chain can make.")
	}
	if v.has(CodePeriodOpen) {
		say("The key closes a period with any later transaction, which the export must include. If the key is revoked or the ledger has ended, a node can close it.")
	}
	if v.Nonces != nil && v.Nonces.First > 0 {
		say("The verdict says nothing about other keys, about the time before %s, or about the time after %s.", date(v.Since), date(v.Until))
	} else if v.Nonces != nil {
		say("The verdict says nothing about other keys, or about the time after %s.", date(v.Until))
	}
	if e.asked && !v.has(record.CodeNodeSilent) {
		say("No recorded file was compared.")
	} else {
		say("No recorded file was compared, and a record may have been withdrawn or replaced since.")
	}
	if len(v.Ignored) > 0 {
		say("These entries are not receipts of single transactions, and were ignored: %s.", list(v.Ignored))
	}
	return sentences
}
