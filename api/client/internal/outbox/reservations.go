package outbox

import (
	"cmp"
	"crypto/rand"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ReservationSuffix ends the name of a Reservation on the disk.
const ReservationSuffix = ".reservation"

// Reservation sets nonces aside for a file of signed payments, from First up to but not including Next. It has none of the
// payments, so nothing can be sent because of it. It ends when the mark has passed its nonces, or when the user removes it.
type Reservation struct {
	File  string `json:"file"` // where the payments were written
	First uint64 `json:"first_nonce"`
	Next  uint64 `json:"next_nonce"`

	Path string `json:"-"` // of the reservation itself
}

// Has reports whether a nonce belongs to the reservation.
func (r Reservation) Has(nonce uint64) bool { return r.First <= nonce && nonce < r.Next }

// Reservations returns those whose nonces are not all below the mark, by their first nonce, and then the longer one first.
func (o *Outbox) Reservations() []Reservation {
	settled := o.Mark().Nonce
	open := slices.DeleteFunc(slices.Clone(o.reservations), func(r Reservation) bool { return r.Next <= settled })
	slices.SortFunc(open, func(a, b Reservation) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.Next, a.Next)) })
	return open
}

// Reserve writes a reservation to the disk, and then calls writeFile. If that fails, it takes the reservation back. A crash
// between the two leaves a reservation without a file, which holds up the key but cannot cost a payment.
func (o *Outbox) Reserve(r Reservation, writeFile func() error) error {
	name := fmt.Sprintf("%d-%.8s%s", r.First, rand.Text(), ReservationSuffix)
	r.File = strings.ToValidUTF8(r.File, "\uFFFD") // It only appears in messages.
	r.Path = filepath.Join(o.dir, name)
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := o.write(safefile.OS{}, name, raw); err != nil {
		return err
	}
	if err := writeFile(); err != nil {
		return errors.Join(err, o.remove(name))
	}
	o.reservations = append(o.reservations, r)
	return nil
}

func (o *Outbox) readReservation(name string) error {
	raw, _, err := o.readFile(name)
	if errors.Is(err, fs.ErrNotExist) { // The user removes it without the lock.
		return nil
	} else if err != nil {
		return err
	}
	r := Reservation{Path: filepath.Join(o.dir, name)}
	if err := json.Unmarshal(raw, &r); err != nil {
		return err
	}
	if r.Next <= r.First {
		return errors.New("it has no nonces")
	}
	o.reservations = append(o.reservations, r)
	return nil
}

// removeReservations removes those whose nonces are all below a settled one. Reservations hides one that stays by mistake.
func (o *Outbox) removeReservations(settled uint64) {
	o.reservations = slices.DeleteFunc(o.reservations, func(r Reservation) bool {
		return r.Next <= settled && os.Remove(r.Path) == nil
	})
}
