package soak

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"
)

// Load is the clicks on a site, by minute.
type Load struct {
	// Clicks are those of a minute.
	Clicks int
	// Regulars never go away: their visits have no end.
	Regulars int
}

// Guests come for guestStay minutes, and again when all others have had their turn: that is more
// than the gap that ends a visit.
const (
	guests     = 3000
	guestsNew  = 150 // of a minute
	guestStay  = 3
	regularOne = 20 // one click in so many is a regular's
)

// first is the time of the first click.
var first = time.Date(2026, 1, 15, 10, 0, 0, 0, time.UTC)

var pages = []string{"/", "/search", "/offers", "/product/a", "/product/b", "/cart", "/checkout", "/help"}

// Write writes the clicks of a minute as JSON Lines, less than 5 s out of order. A minute has the
// same clicks each time.
func (l Load) Write(w io.Writer, minute int) error {
	r := rand.New(rand.NewPCG(uint64(minute), 15))
	for i := range l.Clicks {
		user := fmt.Sprintf("guest-%d", ((minute-r.IntN(guestStay)+guestStay)*guestsNew+r.IntN(guestsNew))%guests)
		if l.Regulars > 0 && i%regularOne == 0 {
			user = fmt.Sprintf("regular-%d", i/regularOne%l.Regulars)
		}
		at := time.Duration(minute)*time.Minute + time.Duration(i)*time.Minute/time.Duration(l.Clicks) - time.Duration(r.Int64N(int64(4*time.Second)))
		if _, err := fmt.Fprintf(w, "{\"time\":%q,\"user\":%q,\"page\":%q}\n", first.Add(at).Format(time.RFC3339Nano), user, pages[r.IntN(len(pages))]); err != nil {
			return err
		}
	}
	return nil
}
