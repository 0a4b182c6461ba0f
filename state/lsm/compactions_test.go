package lsm

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

const layerEntries = 100

// writeLayer writes some entries, the same ones each time.
func writeLayer(s *Store) error {
	p := s.newPart()
	for k := range layerEntries {
		p.add(0, 0, []byte{byte(k)}, []byte("value"))
	}
	return s.writePart(p, false)
}

// TestCompactWhereRead writes the same keys again and again. Tables pile up while nothing is
// looked up on disk, and are compacted as soon as much is, or when there are many.
func TestCompactWhereRead(t *testing.T) {
	s, err := testEnv(t, 1<<20).Open(Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "sum"}); err != nil {
		t.Fatal(err)
	}
	write := func() {
		t.Helper()
		if err := writeLayer(s); err != nil {
			t.Fatal(err)
		}
	}
	write()                                 // it goes below the young ones
	for n := 1; n <= manySublevels-4; n++ { // Pebble would compact from six on
		write()
		if got := s.sublevels(); got != n {
			t.Fatalf("%d layers of young tables after %d writes: nothing was read", got, n)
		}
	}
	disk := s.states[0].disk
	for range layerEntries {
		if _, ok := disk.Get(0, []byte{1}); !ok {
			t.Fatal("an entry is not there")
		}
	}
	write()
	<-s.compacted
	if got := s.sublevels(); got > 1 {
		t.Errorf("%d layers after as many lookups as entries were written", got)
	}
	for range manySublevels {
		write()
	}
	<-s.compacted
	for range manySublevels - 4 {
		write()
	}
	for range manyLookups / scanLookups { // nothing more is written
		disk.Scan(1, nil, nil, func([]byte, []byte) bool { return false })
	}
	<-s.compacted
}

// TestCompactWhatWasRestored restores a snapshot with more layers than a store writes on. Nothing
// has been written then that would let compactions begin.
func TestCompactWhatWasRestored(t *testing.T) {
	e := testEnv(t, 1<<20)
	open := func() *Store {
		s, err := e.Open(Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	defer s.Close()
	s.compactions.mu.Lock()
	s.compactions.mu.running = 1 << 20 // there is no room for others
	s.compactions.mu.Unlock()
	if _, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "sum"}); err != nil {
		t.Fatal(err)
	}
	for range mostSublevels + 2 { // the first goes below the young ones
		if err := writeLayer(s); err != nil {
			t.Fatal(err)
		}
	}
	saved, err := statetest.Save(s, state.FormLSM)
	if err != nil {
		t.Fatal(err)
	}
	again := open()
	defer again.Close()
	restoreTo(t, again, saved)
	if got := again.sublevels(); got <= mostSublevels {
		t.Fatalf("%d layers were restored, want more than %d", got, mostSublevels)
	}
	done := make(chan error, 1)
	go func() { done <- writeLayer(again) }()
	select {
	case err := <-done:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("it waits for a compaction that nobody begins")
	}
}

// TestDropManyStates drops restored states, as the migration of a join does. Each adds a layer while compactions may not
// begin yet.
func TestDropManyStates(t *testing.T) {
	open := opener(t, 1<<20, nil)
	groups := flow.KeyGroupRange{End: 4}
	s := open(t, groups.Len(), groups)
	for i := range 2 * mostSublevels {
		if _, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: strconv.Itoa(i)}); err != nil {
			t.Fatal(err)
		}
	}
	saved, err := statetest.Save(s, state.FormLSM)
	if err != nil {
		t.Fatal(err)
	}
	again := open(t, groups.Len(), groups).(*Store)
	restoreTo(t, again, saved)
	done := make(chan error, 1)
	go func() {
		var err error
		for _, d := range again.Unclaimed() {
			err = errors.Join(err, again.Drop(d))
		}
		if again.sublevels() <= mostSublevels {
			t.Error("the drops have added too few layers for this test")
		}
		done <- errors.Join(err, writeLayer(again))
	}()
	select {
	case err = <-done:
	case <-time.After(time.Minute):
		t.Error("the store waits for a compaction that it has not granted")
		again.compactions.wrote(true)
		err = <-done
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestAscendingLayers writes tables that each overlap only the next one, as the merge of a hot key's index does. Each
// is a layer, but Pebble counts only two.
func TestAscendingLayers(t *testing.T) {
	s := opener(t, 1<<20, nil)(t, 1, flow.KeyGroupRange{End: 1}).(*Store)
	if err := s.open(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		var err error
		for i := byte(0); i < 5*mostSublevels && err == nil; i++ {
			p := s.newPart()
			p.add(0, 0, []byte{i}, []byte("value"))
			p.add(0, 0, []byte{i + 1}, []byte("value"))
			err = s.writePart(p, false)
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the store waits for a compaction that Pebble does not begin")
	}
	if got := s.sublevels(); got > 4*mostSublevels {
		t.Errorf("%d layers have accumulated", got)
	}
}
