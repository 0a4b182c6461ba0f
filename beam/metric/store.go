package metric

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

// entry is a metric and its value.
type entry struct {
	urn    string
	labels map[string]string
	value  Value
}

// table is metrics by what identifies them.
type table map[string]entry

// Store keeps the metrics of a job, or of a part of one: a part's are added to the whole.
type Store struct {
	limit int
	mu    struct {
		sync.Mutex
		attempted table
		committed table
		refused   int64
	}
}

// NewStore makes a store for so many metrics, each of the attempted and the
// committed.
func NewStore(limit int) *Store {
	s := &Store{limit: limit}
	s.mu.attempted, s.mu.committed = table{}, table{}
	return s
}

// Ended notes what a bundle has reported at its end.
func (s *Store) Ended(infos []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addLocked(s.mu.attempted, infos)
}

// Commit notes that the output of a bundle was committed, which reported this.
func (s *Store) Commit(infos []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addLocked(s.mu.committed, infos)
}

// Add adds what another store has.
func (s *Store) Add(attempted, committed []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.addLocked(s.mu.attempted, attempted), s.addLocked(s.mu.committed, committed))
}

// Attempted are all metrics of what was tried.
func (s *Store) Attempted() []*pipepb.MonitoringInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.attempted.infos()
}

// Committed are all metrics of what was committed.
func (s *Store) Committed() []*pipepb.MonitoringInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.committed.infos()
}

// Refused is how many reports of metrics were left out: too many, malformed, or of an
// unknown type.
func (s *Store) Refused() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.refused
}

// Get returns the value of a committed or attempted metric, nil if there is none.
func (s *Store) Get(committed bool, u string, labels map[string]string) Value {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.mu.attempted
	if committed {
		t = s.mu.committed
	}
	for _, e := range t {
		if e.urn == u && maps.Equal(e.labels, labels) {
			return e.value
		}
	}
	return nil
}

// maxErrors bounds how many metrics an error names.
const maxErrors = 3

// addLocked merges what was reported into a table. How far a bundle is, is no metric of a
// job.
func (s *Store) addLocked(t table, infos []*pipepb.MonitoringInfo) error {
	var errs []error
	for _, m := range infos {
		if m.GetType() == urn.TypeProgress {
			continue
		}
		v, err := Decode(m.GetType(), m.GetPayload())
		if err == nil {
			err = s.putLocked(t, identity(m), entry{m.GetUrn(), m.GetLabels(), v})
		}
		if err != nil {
			s.mu.refused++
			errs = append(errs, fmt.Errorf("metric %.100q of %.200q: %w", m.GetUrn(), fmt.Sprint(m.GetLabels()), err))
		}
	}
	return several(errs)
}

func several(errs []error) error {
	if n := len(errs) - maxErrors; n > 0 {
		errs = append(errs[:maxErrors], fmt.Errorf("and %d more metrics", n))
	}
	return errors.Join(errs...)
}

func (s *Store) putLocked(t table, k string, e entry) error {
	known, ok := t[k]
	if !ok {
		if len(t) >= s.limit {
			return fmt.Errorf("the limit of %d is reached", s.limit)
		}
		t[k] = e
		return nil
	}
	v, err := Merge(known.value, e.value)
	if err != nil {
		return err
	}
	known.value = v
	t[k] = known
	return nil
}

// infos encodes a table, in the order of URNs and labels.
func (t table) infos() []*pipepb.MonitoringInfo {
	all := make([]*pipepb.MonitoringInfo, 0, len(t))
	for _, k := range slices.Sorted(maps.Keys(t)) {
		e := t[k]
		payload, err := Encode(e.value)
		if err != nil {
			continue // a proto that was read can be written
		}
		all = append(all, &pipepb.MonitoringInfo{Urn: e.urn, Type: e.value.Type(), Labels: maps.Clone(e.labels), Payload: payload})
	}
	return all
}

// identity is what a metric is known by. Lengths keep names with odd characters apart.
func identity(m *pipepb.MonitoringInfo) string {
	var b strings.Builder
	add := func(s string) { fmt.Fprintf(&b, "%d:%s,", len(s), s) }
	add(m.GetUrn())
	add(m.GetType())
	for _, k := range slices.Sorted(maps.Keys(m.GetLabels())) {
		add(k)
		add(m.GetLabels()[k])
	}
	return b.String()
}
