package main

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Payment is one payment by card. The amount is in cents.
type Payment struct {
	Time   sdk.Time
	Card   string
	Amount int64
}

// Hour is the state of a card: its payments in the last hour, per minute.
type Hour struct {
	Minutes [60]Minute // minute m of the clock is at m modulo 60
	Last    sdk.Time   // the time of the latest payment
}

// Minute is the payments of one minute.
type Minute struct{ Number, Payments, Amount int64 }

// add adds a payment to its minute.
func (h *Hour) add(p Payment) {
	number := p.Time.Std().Unix() / 60
	m := &h.Minutes[number%60]
	if number < m.Number {
		return // older than an hour
	}
	if m.Number != number {
		*m = Minute{Number: number}
	}
	m.Payments++
	m.Amount += p.Amount
	h.Last = max(h.Last, p.Time)
}

// Features are the inputs for scoring a payment.
type Features struct {
	Payments, Amount int64 // in the last hour
	Recent           int64 // payments in the last minute or two
}

// Features aggregates the hour before now. It ignores older minutes, so the job does not have to expire them.
func (h *Hour) Features(now time.Time) (f Features) {
	number := now.Unix() / 60
	for _, m := range h.Minutes {
		if age := number - m.Number; age >= 0 && age < 60 {
			f.Payments += m.Payments
			f.Amount += m.Amount
			if age < 2 {
				f.Recent += m.Payments
			}
		}
	}
	return f
}

// cardOf returns the card of payment i. The first ten cards are hot keys.
func cardOf(i int64, cards int) string {
	n := datagen.Hash(1, i) % uint64(cards)
	if i%4 == 0 {
		n %= 10
	}
	return fmt.Sprintf("card-%d", n)
}

// payments generates payments at the given rate, with the current time as their timestamp.
func payments(rate float64, cards int) operator.Source[Payment] {
	return datagen.New(func(i int64) Payment {
		return Payment{Time: sdk.TimeOf(time.Now()), Card: cardOf(i, cards), Amount: int64(datagen.Hash(2, i) % 20_000)}
	}, datagen.Rate(rate))
}

// keep declares the state that the scoring service queries: "hour" of the operator "features".
func keep(s *sdk.Setup[string]) sdk.Processor[string, Payment, string] {
	hour := sdk.NewValue[Hour](s, "hour", sdk.ExpireAfter(time.Hour))
	return sdk.Processor[string, Payment, string]{Each: func(_ *sdk.Context[string], p Payment, _ *sdk.Out[string]) {
		h, _ := hour.Get()
		h.add(p)
		hour.Set(h)
	}}
}

// build builds the pipeline. Its only result is its state.
func build(from *sdk.Stream[Payment]) {
	byCard := sdk.KeyBy(from, func(p Payment) string { return p.Card })
	sdk.Write(sdk.Process(byCard, keep, sdk.ID("features")), blackhole.New[string]())
}
