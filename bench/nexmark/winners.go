package nexmark

import (
	"slices"

	"github.com/weirflow/weir/sdk"
)

// CategoryPrice is a result of [Q4].
type CategoryPrice struct{ Category, Price int64 }

// Q4 is the average price at which auctions of a category have ended. It gives the
// category's new average with each auction that ends.
func Q4(events *sdk.Stream[Event]) *sdk.Stream[CategoryPrice] {
	type auction struct {
		ID, Category  int64
		Time, Expires sdk.Time
	}
	type bid struct{ Auction, Price int64 }
	auctions := sdk.FilterMap(events, func(e *Event, out *auction) bool {
		if e.Kind != AuctionEvent {
			return false
		}
		a := e.Auction
		*out = auction{a.ID, a.Category, a.Time, a.Expires}
		return true
	})
	bids := byAuction(events, func(b *Bid, out *bid) { *out = bid{b.Auction, b.Price} }, func(b bid) int64 { return b.Auction })
	final := winners(sdk.KeyBy(auctions, func(a auction) int64 { return a.ID }), bids, contest[auction, bid, CategoryPrice]{
		span:   func(a auction) (from, to sdk.Time) { return a.Time, a.Expires },
		better: func(b, than bid) bool { return b.Price > than.Price },
		result: func(a auction, b bid) CategoryPrice { return CategoryPrice{a.Category, b.Price} },
	})
	byCategory := sdk.KeyBy(final, func(f CategoryPrice) int64 { return f.Category })
	average := sdk.Aggregate(byCategory, sdk.Avg(func(f CategoryPrice) int64 { return f.Price }))
	return sdk.Map(average, func(a sdk.KeyValue[int64, float64]) CategoryPrice { return CategoryPrice{a.Key, int64(a.Value)} })
}

// Won is a result of [Q9].
type Won struct {
	Auction Auction
	Bid     BidRow
}

// Q9 finds the winning bid of each auction.
func Q9(events *sdk.Stream[Event]) *sdk.Stream[Won] {
	bids := byAuction(events, func(b *Bid, out *BidRow) { *out = b.row() }, func(b BidRow) int64 { return b.Auction })
	return winners(byID(events), bids, contest[Auction, BidRow, Won]{
		span: func(a Auction) (from, to sdk.Time) { return a.Time, a.Expires },
		better: func(b, than BidRow) bool {
			return b.Price > than.Price || b.Price == than.Price && b.Time < than.Time
		},
		result: func(a Auction, b BidRow) Won { return Won{a, b} },
	})
}

// contest says who wins an auction A by a bid B.
type contest[A, B, Out any] struct {
	span   func(A) (from, to sdk.Time) // when bids count, both included
	better func(b, than B) bool
	result func(A, B) Out
}

// standing is how an auction stands.
type standing[A, B any] struct {
	Auction A
	Best    B
	Known   bool // whether Auction is
	Bids    bool // whether Best is one
}

// early is a bid whose auction has not come.
type early[B any] struct {
	At  sdk.Time
	Bid B
}

// winners gives for each auction that has bids the best of them, when it has ended. Then
// the auction is forgotten. A bid may come before its auction, and is kept until the
// watermark says that no auction can come for it any more.
func winners[A, B, Out any](auctions *sdk.Keyed[int64, A], bids *sdk.Keyed[int64, B], c contest[A, B, Out]) *sdk.Stream[Out] {
	return sdk.CoProcess(auctions, bids, func(s *sdk.Setup[int64]) sdk.CoProcessor[int64, A, B, Out] {
		open := sdk.NewValue[standing[A, B]](s, "auction")
		waiting := sdk.NewList[early[B]](s, "early")
		bid := func(st *standing[A, B], at sdk.Time, b B) bool {
			if from, to := c.span(st.Auction); at < from || at > to || st.Bids && !c.better(b, st.Best) {
				return false
			}
			st.Best = b
			st.Bids = true
			return true
		}
		return sdk.CoProcessor[int64, A, B, Out]{
			Left: func(ctx *sdk.Context[int64], a A, _ *sdk.Out[Out]) {
				st := standing[A, B]{Auction: a, Known: true}
				for _, e := range waiting.Get() {
					bid(&st, e.At, e.Bid)
				}
				waiting.Clear()
				open.Set(st)
				_, to := c.span(a)
				ctx.SetTimer(to)
			},
			Right: func(ctx *sdk.Context[int64], b B, _ *sdk.Out[Out]) {
				if st, ok := open.Get(); !ok {
					waiting.Append(early[B]{ctx.Time(), b})
					ctx.SetTimer(ctx.Time())
				} else if bid(&st, ctx.Time(), b) {
					open.Set(st)
				}
			},
			Timer: func(ctx *sdk.Context[int64], _ sdk.Timer, out *sdk.Out[Out]) {
				st, ok := open.Get()
				if !ok { // an auction that bids have waited for would have come
					waiting.Set(slices.DeleteFunc(slices.Clone(waiting.Get()), func(e early[B]) bool { return e.At <= ctx.Watermark() }))
					return
				}
				if _, to := c.span(st.Auction); to <= ctx.Watermark() {
					if st.Bids {
						out.Emit(c.result(st.Auction, st.Best))
					}
					open.Clear()
				}
			},
		}
	})
}
