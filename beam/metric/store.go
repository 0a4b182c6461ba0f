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

// table maps a metric's identity to its entry.
type table map[string]entry

// Store accumulates the metrics of a job or of a part of it. [Store.Add] merges the parts.
type Store struct {
	limit int
	mu    struct {
		sync.Mutex
		attempted table
		committed table
	}
}

// NewStore returns a store for up to limit attempted metrics and limit committed metrics.
func NewStore(limit int) *Store {
	s := &Store{limit: limit}
	s.mu.attempted, s.mu.committed = table{}, table{}
	return s
}

// Ended adds the final report of a bundle to the attempted metrics.
func (s *Store) Ended(infos []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addLocked(s.mu.attempted, infos)
}

// Commit adds the final report of a bundle whose output was committed to the committed metrics.
func (s *Store) Commit(infos []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addLocked(s.mu.committed, infos)
}

// Add merges the metrics of another store.
func (s *Store) Add(attempted, committed []*pipepb.MonitoringInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.addLocked(s.mu.attempted, attempted), s.addLocked(s.mu.committed, committed))
}

// Attempted returns the attempted metrics.
func (s *Store) Attempted() []*pipepb.MonitoringInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.attempted.infos()
}

// Committed returns the committed metrics.
func (s *Store) Committed() []*pipepb.MonitoringInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.committed.infos()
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

// addLocked merges reports into t. It skips bundle progress, which is not a job metric.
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
			errs = append(errs, fmt.Errorf("metric %.100q of %.200q: %w", m.GetUrn(), fmt.Sprint(m.GetLabels()), err))
		}
	}
	return joinErrors(errs)
}

func joinErrors(errs []error) error {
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

// infos encodes the table, sorted by identity.
func (t table) infos() []*pipepb.MonitoringInfo {
	all := make([]*pipepb.MonitoringInfo, 0, len(t))
	for _, k := range slices.Sorted(maps.Keys(t)) {
		e := t[k]
		payload, err := Encode(e.value)
		if err != nil {
			continue // a proto that was decoded can always be encoded
		}
		all = append(all, &pipepb.MonitoringInfo{Urn: e.urn, Type: e.value.Type(), Labels: maps.Clone(e.labels), Payload: payload})
	}
	return all
}

// identity returns the key of a metric. Length prefixes keep it unambiguous whatever the names contain.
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
