package streamlog

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing/synctest"
	"time"
)

// withPacks makes a few files enough for deep trees. Packing is manual, because synctest does not wait for a mutex.
func withPacks(o Options, random *rand.Rand) Options {
	o.testing.pack = packLimits{spans: 1 + random.IntN(5), files: 1 + random.IntN(4), references: 1 + random.IntN(3), pageSpans: 1 + random.IntN(4)}
	o.testing.manualPacking = true
	return o
}

func (r *rig) packs() (all []*file) {
	r.inspect(func(s *state) { all = slices.Collect(maps.Values(s.packs)) })
	sortByName(all)
	return all
}

func (r *rig) pack() error {
	r.maintaining.Lock()
	defer r.maintaining.Unlock()
	return r.packIndex(r.t.Context())
}

// collectGarbage reviews packs until none is due. With all, each is due, as it is after it has been scrubbed.
func (r *rig) collectGarbage(all bool) {
	synctest.Wait() // A roll encodes the state without the lock, because otherwise only the writer changes it.
	r.inspect(func(s *state) {
		for id := range s.packs {
			if all {
				s.addGarbage(id, 1)
			}
		}
	})
	for due := true; due; {
		time.Sleep(reviewPause + time.Second)
		synctest.Wait()
		r.must(errors.Join(r.clipDeleted(r.t.Context()), r.reviewPacks(r.t.Context())))
		suspect := false
		r.inspect(func(s *state) {
			due = len(s.garbage) > 0
			for _, f := range s.packs {
				suspect = suspect || f.corrupt
			}
		})
		if suspect { // after an injected error
			r.must(r.scrub(r.t.Context()))
		}
	}
}

// packSituations is the number of situations that stepPacks counts.
const packSituations = 6

// stepPacks may pack the index or rebuild a pack, under faults, and then checks the references.
func (m *model) stepPacks() {
	if !m.options.testing.manualPacking {
		return
	}
	ctx := m.t.Context()
	packs := m.packs()
	switch n := m.random.IntN(40); {
	case n < 12:
		m.must(m.sealActive(ctx))
		m.withFault(func() { m.tolerate(m.pack()) })
	case n == 12 && len(packs) > 0:
		pack := packs[m.random.IntN(len(packs))]
		m.withFault(func() { m.tolerate(m.repairPack(ctx, pack)) })
		m.rebuilt = true
		m.covered["rebuilt pack"]++
	}
	note := func(situation string, arose bool) {
		if arose {
			m.covered[situation]++
		}
	}
	var references []span
	m.inspect(func(s *state) {
		for id, f := range s.packs {
			note("archived files", f.Pack.Archived > 0)
			note("offloaded pack", f.Object != "")
			note("rewritten pack", f.Name != fileName(id, packSuffix))
		}
		for p := range s.allPartitions() {
			for i, sp := range p.spans {
				note("deep reference", sp.depth > 2)
				note("span before a reference", i > 0 && sp.isReference() && !p.spans[i-1].isReference())
				if sp.isReference() && (sp.Start > p.Start || p.Start == 0) {
					references = append(references, sp)
				}
			}
		}
	})
	reader := m.NewReader()
	defer reader.Close()
	for _, reference := range references {
		if got := referenceTo(reference.pack, m.leaves(reader, reference)); got.spanInfo != reference.spanInfo {
			m.t.Fatalf("VIOLATION: the reference %+v has spans with the totals %+v", reference.spanInfo, got.spanInfo)
		}
	}
}

func (m *model) leaves(reader *Reader, of span) (all []span) {
	children, err := reader.expand(of, allPages)
	if err != nil {
		m.t.Fatalf("VIOLATION: %v", err)
	}
	for _, s := range children {
		if s.isReference() {
			all = append(all, m.leaves(reader, s.narrowed(of.offsets()))...)
		} else {
			all = append(all, s)
		}
	}
	return all
}
