package nexmark

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/sdk"
)

// flat is an event in Avro, in Parquet and in SQL, where its columns are those of bench/peers/flink/sql/source.sql. What
// an event lacks costs a byte in Avro, and in Parquet next to nothing.
type flat struct {
	Kind  int32     `avro:"event_type" parquet:"event_type"`
	Time  time.Time `avro:"dateTime" parquet:"dateTime" table:"happened"`
	Extra string    `avro:"extra" parquet:"extra"`

	PersonID   int64  `avro:"person_id" parquet:"person_id" table:"person_id"`
	Name       string `avro:"person_name" parquet:"person_name"`
	Email      string `avro:"person_emailAddress" parquet:"person_emailAddress"`
	CreditCard string `avro:"person_creditCard" parquet:"person_creditCard" table:"creditcard"`
	City       string `avro:"person_city" parquet:"person_city"`
	State      string `avro:"person_state" parquet:"person_state"`

	AuctionID   int64     `avro:"auction_id" parquet:"auction_id" table:"auction_id"`
	Item        string    `avro:"auction_itemName" parquet:"auction_itemName"`
	Description string    `avro:"auction_description" parquet:"auction_description"`
	InitialBid  int64     `avro:"auction_initialBid" parquet:"auction_initialBid" table:"initialbid"`
	Reserve     int64     `avro:"auction_reserve" parquet:"auction_reserve"`
	Expires     time.Time `avro:"auction_expires" parquet:"auction_expires"` // 1970 where there is none
	Seller      int64     `avro:"auction_seller" parquet:"auction_seller"`
	Category    int64     `avro:"auction_category" parquet:"auction_category"`

	Auction int64  `avro:"bid_auction" parquet:"bid_auction"`
	Bidder  int64  `avro:"bid_bidder" parquet:"bid_bidder"`
	Price   int64  `avro:"bid_price" parquet:"bid_price"`
	Channel string `avro:"bid_channel" parquet:"bid_channel"`
	URL     string `avro:"bid_url" parquet:"bid_url"`
}

// flatten sets all of f, and keeps each event.
func flatten(e *Event, f *flat) bool {
	*f = flat{Kind: int32(e.Kind), Time: e.Time().Std(), Expires: sdk.Time(0).Std()}
	switch e.Kind {
	case PersonEvent:
		p := e.Person
		f.PersonID = p.ID
		f.Name = p.Name
		f.Email = p.Email
		f.CreditCard = p.CreditCard
		f.City = p.City
		f.State = p.State
		f.Extra = p.Extra
	case AuctionEvent:
		a := e.Auction
		f.AuctionID = a.ID
		f.Item = a.Item
		f.Description = a.Description
		f.InitialBid = a.InitialBid
		f.Reserve = a.Reserve
		f.Expires = a.Expires.Std()
		f.Seller = a.Seller
		f.Category = a.Category
		f.Extra = a.Extra
	case BidEvent:
		b := &e.Bid
		f.Auction = b.Auction
		f.Bidder = b.Bidder
		f.Price = b.Price
		f.Channel = b.Channel
		f.URL = b.URL
		f.Extra = b.Extra
	}
	return true
}

func (f flat) time() sdk.Time { return sdk.TimeOf(f.Time) }

func (f flat) event() (Event, error) {
	switch at := f.time(); f.Kind {
	case int32(PersonEvent):
		return Event{Kind: PersonEvent, Person: &Person{f.PersonID, f.Name, f.Email, f.CreditCard, f.City, f.State, at, f.Extra}}, nil
	case int32(AuctionEvent):
		return Event{Kind: AuctionEvent, Auction: &Auction{f.AuctionID, f.Item, f.Description, f.InitialBid, f.Reserve,
			at, sdk.TimeOf(f.Expires), f.Seller, f.Category, f.Extra}}, nil
	case int32(BidEvent):
		return Event{Kind: BidEvent, Bid: Bid{f.Auction, f.Bidder, f.Price, f.Channel, f.URL, at, f.Extra}}, nil
	}
	return Event{}, fmt.Errorf("an event of type %d: 0 is a person, 1 an auction, 2 a bid", f.Kind)
}
