// Package ledger is a pipeline into which tests plant performance problems, to check that diagnostics name them. It has
// two chains: transfers > validate > split, and after a keyed exchange book > enrich > format > out.
//
// Its functions may be called from any goroutine.
package ledger

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
)

// Options say which problem the pipeline has.
type Options struct {
	// Rate is the number of transfers per second.
	Rate float64
	// Timed gives each transfer the time at which it is due as its event time.
	Timed bool
	// Skew gives nine transfers in ten the same key.
	Skew bool
	// Slow names the operator that sleeps for Sleep and computes Burn hashes for each record.
	Slow  string
	Sleep time.Duration
	Burn  int
	// Hook, if set, is called by the operator book with the number of each transfer. It may block.
	Hook func(transfer int64)
}

type transfer struct {
	N        int64
	From, To string
	Cents    int64
	At       sdk.Time
}

type entry struct {
	N       int64
	Account string
	Cents   int64
}

// Build adds the pipeline to p.
func (o *Options) Build(p *sdk.Pipeline) {
	start := sdk.TimeOf(time.Now())
	source := datagen.New(func(i int64) transfer {
		t := transfer{N: i, From: fmt.Sprint("a", i*7%200), To: fmt.Sprint("a", (i*13+5)%200), Cents: i%1000 + 1, At: start + sdk.Time(float64(i)/o.Rate*1e6)}
		if o.Skew && i%10 > 0 {
			t.From, t.To = "hot", "hot"
		}
		return t
	}, datagen.Rate(o.Rate))
	var transfers *sdk.Stream[transfer]
	if o.Timed {
		transfers = sdk.ReadTimed(p, source, sdk.OutOfOrder(time.Second, func(t transfer) sdk.Time { return t.At }), sdk.ID("transfers"), sdk.Name("transfers"))
	} else {
		transfers = sdk.Read(p, source, sdk.ID("transfers"), sdk.Name("transfers"))
	}
	valid := sdk.Map(transfers, func(t transfer) transfer { o.spend("validate"); return t }, sdk.ID("validate"), sdk.Name("validate"))
	entries := sdk.FlatMap(valid, func(t transfer, out *sdk.Out[entry]) {
		out.Emit(entry{t.N, t.From, -t.Cents})
		out.Emit(entry{t.N, t.To, t.Cents})
	}, sdk.ID("split"), sdk.Name("split"))
	booked := sdk.Process(sdk.KeyBy(entries, func(e entry) string { return e.Account }), func(s *sdk.Setup[string]) sdk.Processor[string, entry, entry] {
		balance := sdk.NewValue[int64](s, "balance")
		return sdk.Processor[string, entry, entry]{Each: func(_ *sdk.Context[string], e entry, out *sdk.Out[entry]) {
			o.spend("book")
			if o.Hook != nil {
				o.Hook(e.N)
			}
			cents, _ := balance.Get()
			balance.Set(cents + e.Cents)
			out.Emit(e)
		}}
	}, sdk.ID("book"), sdk.Name("book"))
	enriched := sdk.Map(booked, func(e entry) entry { o.spend("enrich"); return e }, sdk.ID("enrich"), sdk.Name("enrich"))
	formatted := sdk.Map(enriched, func(e entry) entry { o.spend("format"); return e }, sdk.ID("format"), sdk.Name("format"))
	sdk.Write(formatted, blackhole.New[entry](), sdk.ID("out"), sdk.Name("out"))
}

func (o *Options) spend(operator string) {
	if operator == o.Slow {
		time.Sleep(o.Sleep)
		burn(o.Burn)
	}
}

//go:noinline
func burn(hashes int) (sum [sha256.Size]byte) {
	for range hashes {
		sum = sha256.Sum256(sum[:])
	}
	return sum
}
