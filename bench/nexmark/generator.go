package nexmark

import (
	"strings"
	"time"

	"github.com/weirflow/weir/sdk"
)

// Of each 50 events, in this order:
const (
	persons  = 1
	auctions = 3
	bids     = 46
	total    = persons + auctions + bids
)

const (
	firstID       = 1000 // of persons and of auctions
	firstCategory = 10
	categories    = 5

	inFlight     = 100  // auctions that get bids at a time
	activePeople = 1000 // who sell and bid at a time
	lead         = 10   // ids that are used before their event has come
	hot          = 100  // of so many persons or auctions in a row one is hot
)

// Config is what events depend on, beside their number.
type Config struct {
	// Live has [Source] be [Live].
	Live bool
	// Rate is the number of events in a second of event time. Default 10,000.
	Rate float64
	// Start is the time of the first event. Default 2015-07-15, midnight UTC.
	Start sdk.Time
	// Disorder is the number of events in a row whose order is mixed, with their times.
	// Default 1: time never goes back. Not a multiple of 953.
	Disorder int64
	// Delay is the least by which the watermark of [Source] follows the events.
	Delay time.Duration
}

func (c *Config) ensureDefaults() {
	if c.Rate <= 0 {
		c.Rate = 10_000
	}
	if c.Start == 0 {
		c.Start = sdk.TimeOf(time.Date(2015, 7, 15, 0, 0, 0, 0, time.UTC))
	}
	c.Disorder = max(c.Disorder, 1)
}

// Generator makes events. Its methods may be called from several goroutines.
type Generator struct {
	Config
	period float64 // µs between two events
	texts  *texts
	powers *[6*steps + 1]float64
}

// NewGenerator makes a generator.
func NewGenerator(c Config) *Generator {
	c.ensureDefaults()
	return &Generator{Config: c, period: 1e6 / c.Rate, texts: sharedTexts(), powers: powers()}
}

// Bound is how far an event's time may be behind that of one before it.
func (g *Generator) Bound() time.Duration {
	return time.Duration(float64(g.Disorder-1)*g.period*float64(time.Microsecond)).Truncate(time.Millisecond) + time.Millisecond
}

// id is the number that decides what event n is: n itself, but for disorder.
func (g *Generator) id(n int64) int64 {
	if g.Disorder == 1 {
		return n
	}
	return n/g.Disorder*g.Disorder + n*953%g.Disorder
}

// timeOf is the time of the event with this id, in whole milliseconds.
func (g *Generator) timeOf(id int64) sdk.Time {
	return g.Start + sdk.Time(int64(float64(id)*g.period)/1000*1000)
}

// Fill sets all of out: to the events first, first+1 and so on.
func (g *Generator) Fill(first int64, out []Event) {
	for i := range out {
		id := g.id(first + int64(i))
		r, e := random(id), &out[i]
		switch at := id % total; {
		case at < persons:
			*e = Event{Kind: PersonEvent, Person: g.person(id, &r)}
		case at < persons+auctions:
			*e = Event{Kind: AuctionEvent, Auction: g.auction(id, &r)}
		default:
			e.Kind = BidEvent
			e.Auction = nil
			e.Person = nil
			g.bid(id, &r, &e.Bid)
		}
	}
}

func (g *Generator) person(id int64, r *random) *Person {
	p := &Person{ID: lastPerson(id) + firstID, Time: g.timeOf(id)}
	p.Name = pick(r, firstNames) + " " + pick(r, lastNames)
	p.Email = word(r, 7, ' ') + "@" + word(r, 5, ' ') + ".com"
	p.CreditCard = card(r)
	p.City = pick(r, cities)
	p.State = pick(r, states)
	p.Extra = g.texts.extra(r, 200-8-len(p.Name)-len(p.Email)-len(p.CreditCard)-len(p.City)-len(p.State))
	return p
}

func (g *Generator) auction(id int64, r *random) *Auction {
	a := &Auction{ID: lastAuction(id) + firstID, Time: g.timeOf(id)}
	if r.under(4) > 0 {
		a.Seller = lastPerson(id) / hot * hot
	} else {
		a.Seller = anyPerson(id, r)
	}
	a.Seller += firstID
	a.Category = firstCategory + int64(r.under(categories))
	a.InitialBid = price(r, g.powers)
	// On average an auction ends when as many newer ones have begun as are in flight.
	horizon := g.timeOf(id+inFlight*total/auctions) - a.Time
	a.Expires = a.Time + 1000*sdk.Time(1+r.under(uint32(max(horizon/1000*2, 1))))
	a.Item = word(r, 20, ' ')
	a.Description = word(r, 100, ' ')
	a.Reserve = a.InitialBid + price(r, g.powers)
	a.Extra = g.texts.extra(r, 500-48-len(a.Item)-len(a.Description))
	return a
}

func (g *Generator) bid(id int64, r *random, b *Bid) {
	if r.under(2) > 0 {
		b.Auction = lastAuction(id)/hot*hot + firstID
	} else {
		last := lastAuction(id)
		from := max(last-inFlight, 0)
		b.Auction = from + int64(r.under(uint32(last-from+1+lead))) + firstID
	}
	if r.under(4) > 0 {
		b.Bidder = lastPerson(id)/hot*hot + 1
	} else {
		b.Bidder = anyPerson(id, r)
	}
	b.Bidder += 2 * firstID // twice, as in the original
	b.Price = price(r, g.powers)
	var c *channel
	if r.under(2) > 0 {
		c = &g.texts.hot[r.under(uint32(len(g.texts.hot)))]
	} else {
		c = &g.texts.channels[r.under(uint32(len(g.texts.channels)))]
	}
	b.Channel, b.URL = c.name, c.url
	b.Time = g.timeOf(id)
	b.Extra = g.texts.extra(r, 100-32)
}

// lastPerson is the newest person at the event with this id, from 0.
func lastPerson(id int64) int64 { return id/total*persons + min(id%total, persons-1) }

// lastAuction is the newest auction at the event with this id, from 0; -1 if there is none.
func lastAuction(id int64) int64 {
	return id/total*auctions + max(-1, min(id%total-persons, auctions-1))
}

// anyPerson is one of the active people, or one that will come soon.
func anyPerson(id int64, r *random) int64 {
	people := lastPerson(id) + 1
	active := min(people, activePeople)
	return people - active + int64(r.under(uint32(active+lead)))
}

func pick(r *random, of []string) string { return of[r.under(uint32(len(of)))] }

var (
	states     = strings.Split("AZ,CA,ID,OR,WA,WY", ",")
	cities     = strings.Split("Phoenix,Los Angeles,San Francisco,Boise,Portland,Bend,Redmond,Seattle,Kent,Cheyenne", ",")
	firstNames = strings.Split("Peter,Paul,Luke,John,Saul,Vicky,Kate,Julie,Sarah,Deiter,Walter", ",")
	lastNames  = strings.Split("Shultz,Abrams,Spencer,White,Bartels,Walton,Smith,Jones,Noris", ",")
)
