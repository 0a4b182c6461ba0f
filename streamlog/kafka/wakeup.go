package kafka

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// hangTimeout exceeds the second for which librdkafka refrains from asking for a coordinator again.
	hangTimeout = 2 * time.Second
	// afterTakeover and afterHang are how long silent connections are suspect. The first covers a client's backoff.
	afterTakeover = 20 * time.Second
	afterHang     = 5 * time.Second
)

// wakeups ends a hang of librdkafka 2.10 and later in send_offsets_to_transaction (its issue 5511).
//
// The client caches its group coordinator, and keeps waiting for that broker even after it has discarded it. It discards a
// broker that the metadata omits, and all brokers whenever it can reach none, so listing a former leader does not help. It
// looks for the coordinator again only when one of its connections opens or closes. The server therefore closes the idle
// connection to the transaction coordinator, which the client opens again at once:
//
//  1. if TxnOffsetCommit does not follow AddOffsetsToTxn in time;
//  2. if the connection is new and sends no request, soon after such a hang, or after this server has inherited open
//     transactions, whose AddOffsetsToTxn went to its predecessor.
type wakeups struct {
	// expected has a timer for each transactional id that is due to send its offsets.
	expected sync.Map
	mu       struct {
		sync.Mutex
		suspectUntil time.Time
	}
}

// suspect extends the time in which silent connections are closed.
func (w *wakeups) suspect(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Until(w.mu.suspectUntil) < d {
		w.mu.suspectUntil = time.Now().Add(d)
	}
}

func (w *wakeups) suspects() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Now().Before(w.mu.suspectUntil)
}

// cancel stops expecting the offsets of a transactional id.
func (w *wakeups) cancel(id string) {
	if timer, ok := w.expected.LoadAndDelete(id); ok {
		timer.(*time.Timer).Stop()
	}
}

// sleeper is a connection's part in [wakeups].
type sleeper struct {
	mayHang bool
	// silence closes the connection unless it sends a request.
	silence *time.Timer
}

// watchForHang is called for each request.
func (r *request) watchForHang() {
	c := r.connection
	if c.silence != nil {
		c.silence.Stop()
		c.silence = nil
	}
	switch req := r.body.(type) {
	case *kmsg.ApiVersionsRequest:
		c.mayHang = hangsWithoutCoordinator(req.ClientSoftwareName, req.ClientSoftwareVersion)
		c.expectRequest()
	case *kmsg.SASLAuthenticateRequest:
		c.expectRequest()
	case *kmsg.TxnOffsetCommitRequest:
		c.wakeups.cancel(req.TransactionalID)
	}
}

func (c *connection) expectRequest() {
	if c.mayHang && c.wakeups.suspects() {
		c.silence = time.AfterFunc(hangTimeout, func() { c.close(context.Canceled) })
	}
}

func (c *connection) expectOffsets(id string) {
	if !c.mayHang {
		return
	}
	w := &c.wakeups // The timer must not read the connection's server.
	w.cancel(id)
	w.expected.Store(id, time.AfterFunc(hangTimeout, func() {
		w.cancel(id)
		w.suspect(afterHang)
		c.close(fmt.Errorf("the transaction %.300q has not sent its offsets; a new connection makes librdkafka look for its coordinator", id))
	}))
}

// hangsWithoutCoordinator recognises librdkafka 2.10 and later. Its bindings either report its version, or append it to theirs.
func hangsWithoutCoordinator(software, version string) bool {
	if _, appended, ok := strings.Cut(version, "rdkafka-"); ok {
		version = appended
	} else if !strings.Contains(software, "rdkafka") && !strings.HasPrefix(software, "confluent-kafka") {
		return false
	}
	var major, minor int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 10)
}
