package nexmark

import (
	"strings"

	"github.com/weirflow/weir/sdk"
)

// Q0 passes bids through.
func Q0(events *sdk.Stream[Event]) *sdk.Stream[BidRow] {
	return sdk.FilterMap(events, func(e *Event, out *BidRow) bool {
		*out = e.Bid.row()
		return e.Kind == BidEvent
	})
}

// Converted is a result of [Q1].
type Converted struct {
	Auction, Bidder int64
	Price           Euros
	Time            sdk.Time
	Extra           string
}

// Q1 converts prices to euros.
func Q1(events *sdk.Stream[Event]) *sdk.Stream[Converted] {
	return sdk.FilterMap(events, func(e *Event, out *Converted) bool {
		b := &e.Bid
		*out = Converted{b.Auction, b.Bidder, euros(b.Price), b.Time, b.Extra}
		return e.Kind == BidEvent
	})
}

// Selected is a result of [Q2].
type Selected struct{ Auction, Price int64 }

// Q2 selects the bids for every 123rd auction.
func Q2(events *sdk.Stream[Event]) *sdk.Stream[Selected] {
	return sdk.FilterMap(events, func(e *Event, out *Selected) bool {
		*out = Selected{e.Bid.Auction, e.Bid.Price}
		return e.Kind == BidEvent && e.Bid.Auction%123 == 0
	})
}

// Calculated is a result of [Q14].
type Calculated struct {
	Auction, Bidder int64
	Price           Euros
	TimeOfDay       string
	Time            sdk.Time
	Extra           string
	Cs              int64 // letters c in Extra
}

// Q14 says at what time of day bids between 10,000 and 500,000 euros were made, and counts letters.
func Q14(events *sdk.Stream[Event]) *sdk.Stream[Calculated] {
	const million = 1_000_000_000 // cents, in thousandths
	return sdk.FilterMap(events, func(e *Event, out *Calculated) bool {
		b := &e.Bid
		price := euros(b.Price)
		if e.Kind != BidEvent || price <= million || price >= 50*million {
			return false
		}
		*out = Calculated{b.Auction, b.Bidder, price, timeOfDay(b.Time), b.Time, b.Extra, int64(strings.Count(b.Extra, "c"))}
		return true
	})
}

func timeOfDay(t sdk.Time) string {
	switch hour := minuteOf(t) / 60; {
	case hour >= 8 && hour <= 18:
		return "dayTime"
	case hour <= 6 || hour >= 20:
		return "nightTime"
	}
	return "otherTime"
}

// Channelled is a result of [Q21].
type Channelled struct {
	Auction, Bidder, Price int64
	Channel, ID            string
}

// Q21 gives bids the id of their channel, and leaves out those without one.
func Q21(events *sdk.Stream[Event]) *sdk.Stream[Channelled] {
	return sdk.FilterMap(events, func(e *Event, out *Channelled) bool {
		if e.Kind != BidEvent {
			return false
		}
		b := &e.Bid
		id, ok := channelID(b.Channel, b.URL)
		*out = Channelled{b.Auction, b.Bidder, b.Price, b.Channel, id}
		return ok
	})
}

func channelID(channel, url string) (id string, ok bool) {
	switch strings.ToLower(channel) {
	case "apple":
		return "0", true
	case "google":
		return "1", true
	case "facebook":
		return "2", true
	case "baidu":
		return "3", true
	}
	_, id, ok = strings.Cut(url, "&channel_id=")
	if !ok {
		id, ok = strings.CutPrefix(url, "channel_id=")
	}
	id, _, _ = strings.Cut(id, "&")
	return id, ok
}

// Folders is a result of [Q22].
type Folders struct {
	Auction, Bidder, Price int64
	Channel                string
	Dir1, Dir2, Dir3       string
}

// Q22 takes the folders out of the bids' URLs.
func Q22(events *sdk.Stream[Event]) *sdk.Stream[Folders] {
	return sdk.FilterMap(events, func(e *Event, out *Folders) bool {
		if e.Kind != BidEvent {
			return false
		}
		b := &e.Bid
		*out = Folders{Auction: b.Auction, Bidder: b.Bidder, Price: b.Price, Channel: b.Channel}
		part := 0
		for dir := range strings.SplitSeq(b.URL, "/") {
			part++
			switch part {
			case 4:
				out.Dir1 = dir
			case 5:
				out.Dir2 = dir
			case 6:
				out.Dir3 = dir
				return true
			}
		}
		return true
	})
}
