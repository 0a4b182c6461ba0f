package nexmark

import "github.com/weirflow/weir/sdk"

// Kind says what an event is.
type Kind uint8

// The kinds of events.
const (
	PersonEvent Kind = iota
	AuctionEvent
	BidEvent
)

// Event is a new person, a new auction or a bid. Most are bids: these are held in
// place, the others by address.
type Event struct {
	Kind    Kind
	Bid     Bid      // of a BidEvent
	Auction *Auction // of an AuctionEvent, else nil
	Person  *Person  // of a PersonEvent, else nil
}

// Time is when the event happened.
func (e *Event) Time() sdk.Time {
	switch e.Kind {
	case PersonEvent:
		return e.Person.Time
	case AuctionEvent:
		return e.Auction.Time
	}
	return e.Bid.Time
}

// Person is somebody who sells or bids.
type Person struct {
	ID         int64    `json:"id"`
	Name       string   `json:"name"`
	Email      string   `json:"emailAddress"`
	CreditCard string   `json:"creditCard"`
	City       string   `json:"city"`
	State      string   `json:"state"` // two letters
	Time       sdk.Time `json:"-"`
	Extra      string   `json:"extra"` // fills the event up to 200 bytes on average
}

// Auction is an item for sale. Prices are in cents.
type Auction struct {
	ID          int64    `json:"id" parquet:"auction_id"`
	Item        string   `json:"itemName" parquet:"auction_itemName"`
	Description string   `json:"description" parquet:"auction_description"`
	InitialBid  int64    `json:"initialBid" parquet:"auction_initialBid"`
	Reserve     int64    `json:"reserve" parquet:"auction_reserve"`
	Time        sdk.Time `json:"-" parquet:"dateTime"`
	Expires     sdk.Time `json:"-" parquet:"auction_expires"`
	Seller      int64    `json:"seller" parquet:"auction_seller"`     // a person's ID
	Category    int64    `json:"category" parquet:"auction_category"` // 10 to 14
	Extra       string   `json:"extra" parquet:"extra"`               // fills the event up to 500 bytes on average
}

// Bid is an offer for an auction's item.
type Bid struct {
	Auction int64    `json:"auction" parquet:"bid_auction"` // an auction's ID
	Bidder  int64    `json:"bidder" parquet:"bid_bidder"`   // a person's ID and 1000
	Price   int64    `json:"price" parquet:"bid_price"`     // in cents
	Channel string   `json:"channel" parquet:"bid_channel"`
	URL     string   `json:"url" parquet:"bid_url"`
	Time    sdk.Time `json:"-" parquet:"dateTime"`
	Extra   string   `json:"extra" parquet:"extra"` // 54 to 81 bytes
}
