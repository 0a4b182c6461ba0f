package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// After records in the table the Kafka offsets up to which its rows were written from a topic, so that a source can
// read the table and then continue in the topic; see hybrid.After and kafka.StartAfter. The arguments name the columns
// that hold the partition and the offset of each row. The records of a partition must reach the sink in order, or be
// dropped permanently.
func After(partition, offset string) SinkOption {
	return sinkOption(func(w *writing) { w.after = []string{partition, offset} })
}

// afterSummary is where a snapshot's summary says where what follows its rows begins: a JSON object of parts and places.
const afterSummary = "weir.after"

// progress is where the rows of an epoch end in what they have come from.
type progress struct {
	part, place lake.RowField
	typ         string // of part
	next        map[string]*int64
	key, value  []byte
}

func newProgress(w *writing) *progress {
	if len(w.after) == 0 {
		return nil
	}
	p := &progress{next: map[string]*int64{}, typ: types[w.columns.Columns[w.columns.Find(w.after[0])].Type.Kind]}
	p.part, p.place = w.field(w.after[0]), w.field(w.after[1])
	return p
}

func (p *progress) see(row unsafe.Pointer) {
	p.key, _ = p.part.AppendTo(p.key[:0], row)
	p.value, _ = p.place.AppendTo(p.value[:0], row)
	n, _ := whole(unsafe.String(unsafe.SliceData(p.value), len(p.value)))
	next := p.next[string(p.key)]
	if next == nil {
		next = new(int64)
		p.next[string(p.key)] = next
	}
	*next = max(*next, n+1)
}

// take is what was seen since the last call.
func (p *progress) take() map[string]int64 {
	if p == nil || len(p.next) == 0 {
		return nil
	}
	all := make(map[string]int64, len(p.next))
	for key, next := range p.next {
		all[textOf(p.typ, key)] = *next
	}
	clear(p.next)
	return all
}

// after is where what follows a snapshot begins. Other writers do not say it: their snapshots have that of the one before.
func (m *metadata) after(s *snapshot) (table.Position, error) {
	for ; s != nil; s = m.snapshot(*s.Parent) {
		if text := s.Summary[afterSummary]; text != "" {
			var p table.Position
			if err := json.Unmarshal([]byte(text), &p); err != nil {
				return nil, fmt.Errorf("iceberg: snapshot %d records the offsets %q, which cannot be parsed: %w", s.ID, text, err)
			}
			return p, nil
		}
		if s.Parent == nil {
			break
		}
	}
	return nil, nil
}

// goOn has a snapshot say where what follows it begins: where it did after its parent, or further on by an epoch. Each one says it, since older ones expire.
func (m *metadata) goOn(s, parent *snapshot, epoch map[string]int64) error {
	before, err := m.after(parent)
	if err != nil || len(before)+len(epoch) == 0 {
		return err
	}
	all := table.Position{}
	maps.Copy(all, before)
	for part, next := range epoch {
		if was, err := strconv.ParseInt(all[part], 10, 64); err != nil || was < next {
			all[part] = strconv.FormatInt(next, 10)
		}
	}
	b, err := json.Marshal(all)
	s.Summary[afterSummary] = string(b)
	return err
}
