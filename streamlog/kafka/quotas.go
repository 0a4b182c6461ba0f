package kafka

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/streamlog"
)

// storedQuotas has a quotaKey and a number for each quota, both as JSON.
const storedQuotas streamlog.Namespace = "client quotas"

// The quotas, in bytes per second.
const (
	producerRate = "producer_byte_rate"
	consumerRate = "consumer_byte_rate"
)

// A part of a quota's entity is absent, the default, or exactName followed by a name.
const (
	defaultName = "*"
	exactName   = "="
)

type quotaKey struct {
	User   string `json:"user,omitempty"`
	Client string `json:"client,omitempty"`
	Quota  string `json:"quota"`
}

const (
	// quotaBurst is the unused time that a client may catch up on.
	quotaBurst = time.Second
	// maxQuotaBuckets bounds the number of throttled entities. Any more share a bucket.
	maxQuotaBuckets = 16_384
	maxQuotaName    = 512
)

// quotas throttles the clients of one broker.
type quotas struct {
	rates  atomic.Pointer[map[quotaKey]float64]
	copied streamlog.ValuesCache
	// altering serialises changes to the rates.
	altering sync.Mutex
	mu       struct {
		sync.Mutex
		// paidUntil is when each entity's bytes so far would have been transferred at its rate.
		paidUntil map[quotaKey]time.Time
		swept     time.Time
	}
}

func (q *quotas) load(log *streamlog.Log) error {
	rates := map[quotaKey]float64{}
	for text, value := range log.Values(storedQuotas) {
		var key quotaKey
		var rate float64
		if err := cmp.Or(json.Unmarshal([]byte(text), &key), json.Unmarshal(value, &rate)); err != nil {
			return fmt.Errorf("reading the client quota %s: %w", text, err)
		}
		rates[key] = rate
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rates.Store(&rates)
	q.mu.paidUntil = map[quotaKey]time.Time{}
	return nil
}

// quotaOf returns the rate that applies to the client by Kafka's precedence, or 0, and the entity that shares it.
func (r *request) quotaOf(quota string) (bucket quotaKey, rate float64) {
	rates := *r.quotas.rates.Load()
	if len(rates) == 0 {
		return bucket, 0
	}
	own := quotaKey{exactName + cmp.Or(r.login.principal.Name, "ANONYMOUS"), exactName + r.clientID[:min(len(r.clientID), maxQuotaName)], quota}
	for _, user := range [][2]string{{own.User, own.User}, {defaultName, own.User}, {}} {
		for _, client := range [][2]string{{own.Client, own.Client}, {defaultName, own.Client}, {}} {
			if rate := rates[quotaKey{user[0], client[0], quota}]; rate > 0 {
				return quotaKey{user[1], client[1], quota}, rate
			}
		}
	}
	return bucket, 0
}

// fetchLimit reduces the size of a fetch to what the client's quota allows in a second.
func (r *request) fetchLimit(size int) int {
	if _, rate := r.quotaOf(consumerRate); rate > 0 {
		return int(min(float64(size), rate))
	}
	return size
}

// throttle charges bytes to the client, and returns the milliseconds for which its connection will not be read (KIP-219).
func (r *request) throttle(quota string, bytes int) int32 {
	bucket, rate := r.quotaOf(quota)
	if rate == 0 || bytes == 0 {
		return 0
	}
	r.mutedUntil = r.quotas.charge(bucket, time.Duration(float64(bytes)/rate*float64(time.Second)), time.Now())
	return int32(min(max(time.Until(r.mutedUntil).Milliseconds(), 0), math.MaxInt32))
}

func (q *quotas) charge(bucket quotaKey, cost time.Duration, now time.Time) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	earliest := now.Add(-quotaBurst)
	if q.mu.swept.Before(earliest) {
		maps.DeleteFunc(q.mu.paidUntil, func(_ quotaKey, t time.Time) bool { return t.Before(earliest) })
		q.mu.swept = now
	}
	if _, known := q.mu.paidUntil[bucket]; !known && len(q.mu.paidUntil) >= maxQuotaBuckets {
		bucket = quotaKey{Quota: bucket.Quota}
	}
	q.mu.paidUntil[bucket] = earliest.Add(max(q.mu.paidUntil[bucket].Sub(earliest), 0) + cost)
	return q.mu.paidUntil[bucket]
}
