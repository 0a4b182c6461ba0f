package gossip

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxDepartures is the number of departures that are retained, and included in push/pull state exchanges.
const maxDepartures = 64

// departure announces that an agent is leaving gracefully. memberlist knows the difference between leaving and failing,
// but does not expose it. The instance keeps a delayed announcement from applying to a restarted agent.
type departure struct {
	id       string
	instance uint32
}

// encodeDepartures writes one line per departure.
func encodeDepartures(list []departure) []byte {
	var b strings.Builder
	for _, g := range list {
		fmt.Fprintf(&b, "left %08x %s\n", g.instance, g.id)
	}
	return []byte(b.String())
}

// decodeDepartures skips lines that it cannot parse.
func decodeDepartures(data []byte) (list []departure) {
	for line := range strings.Lines(string(data)) {
		word, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		number, id, ok := strings.Cut(rest, " ")
		instance, err := strconv.ParseUint(number, 16, 32)
		if word == "left" && ok && err == nil && id != "" && len(id) <= 100 && len(list) < maxDepartures {
			list = append(list, departure{id, uint32(instance)})
		}
	}
	return list
}

// departureMessage is a departure in the broadcast queue.
type departureMessage struct {
	departure
	done func()
}

// Invalidates reports whether this broadcast supersedes an older one.
func (w departureMessage) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(departureMessage)
	return ok && o.departure == w.departure
}

// Message returns the encoded broadcast.
func (w departureMessage) Message() []byte { return encodeDepartures([]departure{w.departure}) }

// Finished is called when the broadcast has reached its retransmission limit.
func (w departureMessage) Finished() {
	if w.done != nil {
		w.done()
	}
}

// announceDeparture broadcasts this agent's departure, and waits until it has been retransmitted enough or times out.
func (g *Gossip) announceDeparture(ctx context.Context) error {
	sent := make(chan struct{})
	var once sync.Once
	w := departureMessage{departure{string(g.o.Meta.Node.ID), g.o.Meta.Instance}, func() { once.Do(func() { close(sent) }) }}
	g.table.recordDeparture(w.departure)
	g.broadcasts.QueueBroadcast(w)
	if g.table.count() < 2 {
		return nil
	}
	timer := time.NewTimer(timeLeft(ctx))
	defer timer.Stop()
	select {
	case <-sent:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("gossip: announce departure: %w", context.Cause(ctx))
	case <-timer.C:
		return errors.New("gossip: announce departure: timed out before enough members were notified")
	}
}

// delegate implements memberlist.Delegate.
type delegate struct{ g *Gossip }

// NodeMeta returns this agent's encoded metadata.
func (d delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.mu.encoded
}

// NotifyMsg records departures, and rebroadcasts those that are new.
func (d delegate) NotifyMsg(data []byte) {
	for _, b := range decodeDepartures(data) {
		if d.g.table.recordDeparture(b) {
			d.g.broadcasts.QueueBroadcast(departureMessage{departure: b})
		}
	}
}

// GetBroadcasts returns the queued departures.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.g.broadcasts.GetBroadcasts(overhead, limit)
}

// LocalState returns the known departures for a push/pull exchange.
func (d delegate) LocalState(bool) []byte { return encodeDepartures(d.g.table.departures()) }

// MergeRemoteState records a peer's departures. It does not rebroadcast them, because all members do push/pull
// exchanges.
func (d delegate) MergeRemoteState(data []byte, _ bool) {
	for _, b := range decodeDepartures(data) {
		d.g.table.recordDeparture(b)
	}
}
