package exec

import (
	"slices"
	"sort"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// temporal joins rows with the versions that their keys had at their times. A row waits until event time has passed it: no older version can come then. Of the versions
// that event time has passed only the newest one is kept.
//
// Both sides are kept as by [near]: by their key, and a row behind its time.
type temporal struct {
	*streamJoin
	times [2]int
	types [2][]table.Type
	// late is how far event time is behind a row's time when no more such rows come, and wait when no more versions do either.
	late, wait flow.Time
	tidy       map[string]struct{} // keys that were looked at for the watermark in hand
	kept       [2][]timedRow       // of the key in hand
}

type timedRow struct {
	at    flow.Time
	kept  string
	times int64
}

func (t *temporal) Open(ctx *operator.Context) error {
	if err := t.streamJoin.Open(ctx); err != nil {
		return err
	}
	return t.eventTime.start(ctx)
}

func (t *temporal) Inlet(p flow.Port) any { return &temporalInlet{t, int(p)} }

// temporalInlet takes the rows of one side.
type temporalInlet struct {
	*temporal
	side int
}

func (in *temporalInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	t := in.temporal
	t.Metrics.RecordsIn.Add(int64(len(b.Values)))
	t.hashes = t.hashes[:0]
	for i, h := range operator.HashesOf(b, t.hash, t.hashes) {
		key, row := b.Values[i].Key, b.Values[i].Row
		at, timed := rowenc.IntegerIn(row, t.types[in.side], t.times[in.side])
		switch {
		case !timed && in.side == 0 && t.alone(0): // NULL is behind no version.
			if err := t.pair([2]string{row, ""}, 1); err != nil {
				return err
			}
		case !timed:
		case in.side == 0 && flow.Time(at).Plus(t.late) <= t.now:
			t.Metrics.Late.Add(1)
		default:
			t.rows[in.side].put(h, key, t.timed(flow.Time(at), row), 1)
			t.timers.Add(h, key, struct{}{}, flow.Time(at).Plus(t.wait))
		}
	}
	return t.send(t.build.take())
}

// Watermark sends the rows that event time has passed.
func (t *temporal) Watermark(now flow.Time) (flow.Time, error) {
	if t.stopped { // Versions may not have been read.
		return now, nil
	}
	t.now = max(t.now, now)
	return now, t.settleDue(now, t.tidy, t.settle)
}

// settle sends the rows of a key that are due, and forgets them and the versions that no row can have any more.
func (t *temporal) settle(h flow.Hash, key string) error {
	rows, versions := t.passed(0, h, key), t.passed(1, h, key)
	for _, r := range rows {
		pair := [2]string{r.kept[8:], ""}
		t.rows[0].counted.Delete(h, key, r.kept)
		if n := sort.Search(len(versions), func(i int) bool { return versions[i].at > r.at }); n > 0 {
			pair[1] = versions[n-1].kept[8:]
		} else if !t.alone(0) {
			continue
		}
		if err := t.pair(pair, r.times); err != nil {
			return err
		}
	}
	for _, v := range versions[:max(len(versions)-1, 0)] {
		t.rows[1].counted.Delete(h, key, v.kept)
	}
	return nil
}

// passed are the rows of a side that are due, oldest first. Those of one time have the order of their bytes, whenever they have come.
func (t *temporal) passed(side int, h flow.Hash, key string) []timedRow {
	all := t.kept[side][:0]
	t.rows[side].counted.Each(h, key, func(kept string, times int64) bool {
		if at := timeOf(kept); at.Plus(t.wait) <= t.now {
			all = append(all, timedRow{at, kept, times})
		}
		return true
	})
	slices.SortFunc(all, func(a, b timedRow) int {
		if a.at != b.at {
			return 2*eval.Bit(a.at > b.at) - 1
		}
		return strings.Compare(a.kept, b.kept)
	})
	t.kept[side] = all
	return all
}

// EndInput has nothing to send: all was.
func (*temporal) EndInput(flow.Port) error { return nil }
