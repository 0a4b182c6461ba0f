package nexmark

import (
	"time"

	"github.com/weirflow/weir/sdk"
)

// HotItem is a result of [Q5]: an auction, and its bids in a window.
type HotItem struct {
	Auction, Bids int64
	End           sdk.Time // of the window
}

// Q5 finds the auctions with the most bids in the last 10 seconds, each 2 seconds.
func Q5(events *sdk.Stream[Event]) *sdk.Stream[HotItem] {
	auctions := sdk.FilterMap(events, func(e *Event, out *int64) bool {
		*out = e.Bid.Auction
		return e.Kind == BidEvent
	})
	byAuction := sdk.KeyBy(auctions, func(auction int64) int64 { return auction })
	counts, _ := sdk.AggregateWindow(sdk.Window(byAuction, sdk.Sliding(10*time.Second, 2*time.Second)), sdk.Count[int64]())
	items := sdk.Map(counts, func(w sdk.WindowResult[int64, int64]) HotItem { return HotItem{w.Key, w.Value, w.Window.End} })
	// The counts of a window have the time of its last instant: of all tumbling windows of
	// 2 seconds they are in that which ends with it.
	byEnd := sdk.KeyBy(items, func(i HotItem) sdk.Time { return i.End })
	return highest(byEnd, 2*time.Second, func(i HotItem) int64 { return i.Bids })
}

// Q7 finds the highest bids of each 10 seconds. They are found among bids of some prices
// first, so that all subtasks take part.
func Q7(events *sdk.Stream[Event]) *sdk.Stream[BidRow] {
	const parts = 64
	price := func(b BidRow) int64 { return b.Price }
	some := highest(sdk.KeyBy(Q0(events), func(b BidRow) int64 { return b.Price % parts }), 10*time.Second, price)
	return highest(sdk.KeyBy(some, func(BidRow) int64 { return 0 }), 10*time.Second, price)
}

// tops are the records with the highest value.
type tops[T any] struct {
	Value   int64
	Records []T
}

// highest gives for each key and window the records with the highest value: all, if
// several have it.
func highest[K comparable, T any](k *sdk.Keyed[K, T], size time.Duration, value func(T) int64) *sdk.Stream[T] {
	results, _ := sdk.AggregateWindow(sdk.Window(k, sdk.Tumbling(size)), sdk.Aggregator[T, tops[T], []T]{
		Add: func(t *tops[T], r T) {
			v := value(r)
			if v < t.Value {
				return
			}
			if v > t.Value {
				t.Value = v
				t.Records = t.Records[:0]
			}
			t.Records = append(t.Records, r)
		},
		Result: func(t *tops[T]) []T { return t.Records },
	})
	return sdk.FlatMap(results, func(w sdk.WindowResult[K, []T], out *sdk.Out[T]) {
		for _, r := range w.Value {
			out.Emit(r)
		}
	})
}

// NewSeller is a result of [Q8].
type NewSeller struct {
	ID    int64
	Name  string
	Start sdk.Time // of the window
}

// step is that somebody has come, or has begun an auction: then without a name.
type step struct {
	Person int64
	Name   string
}

// Q8 finds the people who are new and have begun an auction within the same 10 seconds.
func Q8(events *sdk.Stream[Event]) *sdk.Stream[NewSeller] {
	return newSellers(sdk.FilterMap(events, func(e *Event, out *step) bool {
		switch e.Kind {
		case PersonEvent:
			*out = step{e.Person.ID, e.Person.Name}
		case AuctionEvent:
			*out = step{Person: e.Auction.Seller}
		default:
			return false
		}
		return true
	}))
}

func newSellers(steps *sdk.Stream[step]) *sdk.Stream[NewSeller] {
	type both struct {
		Name string
		Sold bool
	}
	byPerson := sdk.KeyBy(steps, func(s step) int64 { return s.Person })
	people, _ := sdk.AggregateWindow(sdk.Window(byPerson, sdk.Tumbling(10*time.Second)), sdk.Aggregator[step, both, both]{
		Add: func(b *both, s step) {
			if s.Name != "" {
				b.Name = s.Name
			} else {
				b.Sold = true
			}
		},
		Result: func(b *both) both { return *b },
	})
	return sdk.FilterMap(people, func(w *sdk.WindowResult[int64, both], out *NewSeller) bool {
		*out = NewSeller{w.Key, w.Value.Name, w.Window.Start}
		return w.Value.Name != "" && w.Value.Sold
	})
}

// Activity is a result of [Q11] and [Q12]: how many bids somebody has made in a window.
type Activity = sdk.WindowResult[int64, int64]

// Q11 counts the bids of each session of a bidder: it ends when he rests for 10 seconds.
func Q11(events *sdk.Stream[Event]) *sdk.Stream[Activity] {
	return activity(events, sdk.Session(10*time.Second))
}

// Q12 counts the bids of each bidder in 10 seconds by the machine's clock.
func Q12(events *sdk.Stream[Event]) *sdk.Stream[Activity] {
	return activity(events, sdk.Tumbling(10*time.Second).InProcessingTime())
}

func activity(events *sdk.Stream[Event], w sdk.Windowing) *sdk.Stream[Activity] {
	bidders := sdk.FilterMap(events, func(e *Event, out *int64) bool {
		*out = e.Bid.Bidder
		return e.Kind == BidEvent
	})
	counts, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(bidders, func(b int64) int64 { return b }), w), sdk.Count[int64]())
	return counts
}
