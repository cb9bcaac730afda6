package chain

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
)

// MaxOrganisations limits the names of a chain, those of removed organisations included.
const MaxOrganisations = 1000

// A name is shorter than an address, so one argument can take either.
var organisationForm = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,46}[a-z0-9])?$`)

// CheckOrganisation checks that a text is the name of an organisation (protocol §12.11).
func CheckOrganisation(name string) error {
	if !organisationForm.MatchString(name) {
		return fmt.Errorf("want a name of 1 to 48 of a-z, 0-9, . and -, with a letter or digit at both ends; got %.60q", name)
	}
	return nil
}

// WriterState is what a key may do for its organisation.
type WriterState string

// The states.
const (
	WriterProposed      WriterState = "proposed"      // a validator has voted for it as administration key
	WriterAdministrator WriterState = "administrator" // it writes, and adds and revokes writers
	WriterActive        WriterState = "writer"        // it writes
	WriterRetired       WriterState = "retired"       // revoked or replaced; what it wrote holds
	WriterStolen        WriterState = "stolen"        // revoked; what it wrote from StolenSince on is in doubt
)

// Writer is what the account of a key says about its organisation (protocol §12.11). A key of no
// organisation has the zero Writer. No key of a removed organisation writes, whatever its State.
type Writer struct {
	Organisation string      `json:"organisation" doc:"to which the key belongs for ever"`
	State        WriterState `json:"state" enum:"proposed,administrator,writer,retired,stolen"`
	Added        uint64      `json:"added" doc:"height of the first governance transaction that names the key; 0 for genesis"`
	Revoked      uint64      `json:"revoked,omitzero" doc:"height at which it was revoked or replaced"`
	StolenSince  uint64      `json:"stolen_since,omitzero" doc:"height from which its records are in doubt"`
}

// Writer returns the organisation and state of the account's key.
func (a Account) Writer() (w Writer) {
	if a.Data == "" || a.Data[0] == '{' { // the system account
		return w
	}
	rest := a.Data
	next := func() (field string) {
		field, rest, _ = strings.Cut(rest, " ")
		return field
	}
	w.Organisation, w.State = next(), WriterState(next())
	for _, number := range []*uint64{&w.Added, &w.Revoked, &w.StolenSince} {
		*number, _ = strconv.ParseUint(next(), 10, 64)
	}
	return w
}

// data returns w as Account.Data. It is not JSON, because every transaction reads it.
func (w Writer) data() string {
	return fmt.Sprintf("%s %s %d %d %d", w.Organisation, w.State, w.Added, w.Revoked, w.StolenSince)
}

// Name returns the organisation in whose name the key writes or wrote. It is empty for a key that
// was only proposed.
func (w Writer) Name() string {
	if w.State == WriterProposed {
		return ""
	}
	return w.Organisation
}

// StolenAt reports whether the organisation has reported the key as stolen for a height.
func (w Writer) StolenAt(height uint64) bool {
	return w.State == WriterStolen && w.StolenSince <= height
}

// WriterRequest is the consent of a key to belong to an organisation (protocol §12.11). It is no
// secret. Without it, an organisation could claim the key of another.
type WriterRequest struct {
	Organisation string
	Key          Address
	Signature    Signature // of Key, over WriterRequestBytes
}

// WriterRequestBytes returns what a key signs to belong to an organisation.
func WriterRequestBytes(genesis Hash, organisation string) []byte {
	return mustMarshal(struct {
		Chain        Hash   `json:"chain"`
		Organisation string `json:"organisation"`
	}{genesis, organisation})
}

// SignWriterRequest returns the request of the key with an Ed25519 seed of 32 bytes.
func (r *Rules) SignWriterRequest(organisation string, seed []byte) WriterRequest {
	key := ed25519.NewKeyFromSeed(seed)
	signature := ed25519.Sign(key, WriterRequestBytes(r.genesis.Hash, organisation))
	return WriterRequest{organisation, AddressOf(key[ed25519.SeedSize:]), Signature(signature)}
}

// String returns the request as the one line that people paste: NAME:ADDRESS:SIGNATURE.
func (q WriterRequest) String() string {
	return fmt.Sprintf("%s:%s:%s", q.Organisation, q.Key, q.Signature)
}

// ParseWriterRequest reads what WriterRequest.String wrote. It does not check the signature.
func ParseWriterRequest(line string) (q WriterRequest, err error) {
	parts := strings.SplitN(line, ":", 4)
	if len(parts) != 3 {
		return q, fmt.Errorf("want the line NAME:ADDRESS:SIGNATURE that lp2pnode writer request prints, got %.60q", line)
	}
	if err := CheckOrganisation(parts[0]); err != nil {
		return q, err
	}
	if q.Key, err = ParseAddress(parts[1]); err != nil {
		return WriterRequest{}, err
	}
	if q.Signature.UnmarshalText([]byte(parts[2])) != nil {
		return WriterRequest{}, fmt.Errorf("the signature at the end of the line is damaged or cut off: want 128 of 0-9 and a-f, got %.140q", parts[2])
	}
	q.Organisation = parts[0]
	return q, nil
}

// Verify checks that the key has signed the request for a chain.
func (q WriterRequest) Verify(genesis Hash) error {
	key, err := q.Key.Key()
	if err != nil {
		return err
	}
	if !ed25519.VerifyWithOptions(key, WriterRequestBytes(genesis, q.Organisation), q.Signature[:], zip215) {
		return fmt.Errorf("%s has not signed this request to write for %s on this chain", q.Key, q.Organisation)
	}
	return nil
}

// CheckWriter applies the rule writer to the sender of a transaction that is not an order. It
// accepts everybody on a chain without organisations. An error matches ErrInvalidState and says
// how to get admitted, or is one of reading accounts.
func (o *Overlay) CheckWriter(from Address, account Account) error {
	if o.rules.Params.Organisations == nil {
		return nil
	}
	if _, err := o.openSystemAccount(); err != nil {
		return err
	}
	w := account.Writer()
	return w.Check(from, o.system.Organisations[w.Organisation] == "")
}

// Check is Overlay.CheckWriter for a key of a chain with organisations, if you know whether the
// validators have removed its organisation.
func (w Writer) Check(from Address, removed bool) error {
	var why string
	switch {
	case w.Name() != "" && removed:
		why = fmt.Sprintf("is a key of %s, which the validators have removed", w.Organisation)
	case w.State == WriterActive || w.State == WriterAdministrator:
		return nil
	case w.Organisation == "":
		why = "belongs to no organisation"
	case w.State == WriterProposed:
		return fmt.Errorf("%w; lp2pnode organisation list shows the votes so far",
			notWriter(from, "needs more votes of validators to become the administration key of "+w.Organisation))
	default:
		why = fmt.Sprintf("is a key of %s that is %s", w.Organisation, w.State)
	}
	key := "a new key"
	if w.Organisation == "" {
		key = "it"
	}
	return fmt.Errorf("%w; to get %s admitted, run lp2pnode writer request ORGANISATION --key KEY and send the line to that organisation's administrator", notWriter(from, why), key)
}

func notWriter(from Address, why string) error {
	return InvalidState(RuleWriter, "a key of an organisation", fmt.Sprintf("%s, which %s", from, why))
}

// checkSender is the rule writer. It returns only errors of reading accounts.
func (o *Overlay) checkSender(c *checker, t *Transaction, from Account) (ok bool, err error) {
	if o.rules.Params.Organisations == nil {
		return true, nil
	}
	if _, err := o.openSystemAccount(); err != nil {
		return false, err
	}
	if t.To != SystemAddress || o.system.Validators[t.From] == 0 {
		err = o.CheckWriter(t.From, from) // it reads nothing more
	}
	return c.passes(RuleWriter, err, "a key of an organisation, or a governance transaction of a validator", t.From), nil
}
