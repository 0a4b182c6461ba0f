package session

import (
	"cmp"
	"errors"

	"github.com/weirflow/weir/internal/base/pgtime"
)

// DateOrder returns the order in which casts read the fields of a date.
func (n *Session) DateOrder() pgtime.Order { return cmp.Or(n.dateOrder, pgtime.MDY) }

// UseDateOrder makes casts read dates in the order "DMY" or "YMD". The empty name stands for the default, MDY.
func (n *Session) UseDateOrder(name string) {
	n.dateOrder, _ = pgtime.ParseStyle(name, pgtime.MDY)
}

func getDateStyle(o *Options) string { return "ISO, " + cmp.Or(o.dateOrder, pgtime.MDY).String() }

func setDateStyle(o *Options, style string) error {
	order, ok := pgtime.ParseStyle(cmp.Or(style, "MDY"), o.dateOrder)
	if !ok {
		return errors.New("it must be " + pgtime.Styles)
	}
	o.dateOrder = order
	return nil
}
