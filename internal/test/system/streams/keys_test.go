//go:build integration

package streams

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keyChange returns change n of the compacted topic keys, which belongs at offset n/3 of partition n%3. The changes take
// turns to insert a key, to delete an older one for good, and to overwrite one of a few others.
func keyChange(n int) *kgo.Record {
	r := &kgo.Record{Topic: "keys", Partition: int32(n % 3), Offset: int64(n / 3), Value: fmt.Append(nil, n)}
	round := r.Offset / 3
	switch r.Offset % 3 {
	case 0:
		r.Key = fmt.Append(nil, r.Partition, "/inserted", round)
	case 1:
		r.Key = fmt.Append(nil, r.Partition, "/inserted", round/2)
		r.Value = nil
	case 2:
		r.Key = fmt.Append(nil, r.Partition, "/updated", round%2)
	}
	return r
}

// startKeys sends each change after the previous one is acknowledged, usually by another broker. A backup of one moment
// therefore has a prefix of the changes.
func (a *agent) startKeys() *activity {
	a.cli("stream", "create", "keys", "--if-not-exists", "--config", "cleanup.policy=compact",
		"--config", "max.compaction.lag.ms=500", "--config", "delete.retention.ms=500")
	c := a.impatientClient(kgo.ProducerLinger(0))
	n := 0
	return a.repeat("changes of keys", 30*time.Millisecond, func() error {
		r, err := c.ProduceSync(a.ctx, keyChange(n)).First()
		if a.ctx.Err() == nil && (err != nil || r.Offset != keyChange(n).Offset) {
			a.t.Errorf("change %d of the keys has the offset %d and the error %v", n, r.Offset, err)
			a.cancel()
		}
		n++
		return err
	})
}

// checkKeys checks that records make the same table as a prefix of the changes that has at least a given length.
func checkKeys(records []*kgo.Record, changes int) error {
	apply := func(table map[string]string, r *kgo.Record) {
		table[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	got := map[string]string{}
	for _, r := range records {
		apply(got, r)
		changes = max(changes, int(r.Offset)*3+int(r.Partition)+1)
	}
	want := map[string]string{}
	for n := range changes {
		apply(want, keyChange(n))
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("after %d changes, the keys are\n%v, want\n%v", changes, got, want)
	}
	return nil
}

// checkStoredKeys checks the topic after its last write, and returns the number of its records.
func (a *agent) checkStoredKeys(changes int) int {
	a.t.Helper()
	records := a.readAll("keys")
	for err := checkKeys(records, changes); err != nil; err = checkKeys(records, changes) {
		// A consumer misses a tombstone that expires while it reads. The next one then receives fewer records.
		again := a.readAll("keys")
		if len(again) >= len(records) {
			a.t.Fatal(err)
		}
		records = again
	}
	return len(records)
}

func TestKeyChecker(t *testing.T) {
	for _, c := range []struct {
		removed []int
		valid   bool
	}{{nil, true}, {[]int{0, 3}, true}, {[]int{3}, false}, {[]int{7}, false}, {[]int{8}, false}} {
		var records []*kgo.Record
		for n := range 9 {
			if !slices.Contains(c.removed, n) {
				records = append(records, keyChange(n))
			}
		}
		if err := checkKeys(records, 9); c.valid != (err == nil) {
			t.Errorf("without the changes %v, the error is %v", c.removed, err)
		}
	}
}
