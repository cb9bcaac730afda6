package store

import "github.com/lp2pnode/lp2pnode/chain/record"

// maxNameRows is how many mentions of an archive's root the list reads to find its name.
const maxNameRows = 8

// followName gives an archive the standing of the record that names it, as a verdict does. A later
// version replaces only that record.
func (s *listSearch) followName(r *Record) error {
	if r.Subject != "" || r.Standing.Status != record.Current {
		return nil
	}
	batch, _ := record.ParseBatch(r.Transaction.Data) // zero after an error
	if batch.Files == 0 {
		return nil
	}
	sender, err := s.sender(r.Transaction.From)
	if err != nil {
		return err
	}
	subject, rows := "", 0
	for mention, err := range s.rowsAfter(dataHashRow, batch.Root[:], nil, false) {
		if rows++; err != nil || rows > maxNameRows {
			return err
		}
		at, err := splitTxPos(mention.key)
		if err != nil {
			return err
		}
		s.work += seekWork
		tx, err := s.transactionAt(at)
		if err != nil {
			return err
		}
		name := record.Parse(tx.Data)
		named, ok := name.NamedBatch()
		if !ok || named != batch || tx.From != r.Transaction.From || sender.StolenAt(at.Height) || subject != "" && name.Subject != subject {
			continue
		}
		subject = name.Subject // its last record counts, because a directory can return to an earlier state
		if r.Standing, err = s.standing(issuerKey(sender.Organisation, tx.From, subject), at); err != nil {
			return err
		}
	}
	return nil
}
