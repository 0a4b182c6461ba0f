package streamlog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

// packRepair rebuilds a corrupt or missing pack. Its spans are in the seals of its members. Its references are whatever
// earlier packs have for the remaining offsets that are expected of it.
type packRepair struct {
	reader *Reader
	packReview
	// expected has the references to the pack, and found its new contents in offset order.
	expected map[partitionID][]Range
	found    map[partitionID][]span
}

// repairPack reads all other packs. The caller holds the lock maintaining.
func (l *Log) repairPack(ctx context.Context, pack *file) error {
	id := pack.Pack.ID
	p := packRepair{reader: l.newBackgroundReader(), packReview: packReview{pack: pack, garbage: garbage{id: 1}},
		expected: map[partitionID][]Range{}, found: map[partitionID][]span{}}
	defer p.reader.Close()
	unused, err := p.readMembers()
	if err != nil {
		return err
	}
	var others []*file
	l.inspect(func(s *state) {
		others = slices.DeleteFunc(slices.Collect(maps.Values(s.packs)), func(f *file) bool { return f == pack })
		for partition := range s.allPartitions() {
			p.expect(partition.spans)
		}
	})
	slices.SortFunc(others, func(a, b *file) int { return cmp.Compare(b.Pack.ID, a.Pack.ID) })
	for _, other := range others {
		v, err := p.reader.readPack(ctx, other)
		if err := cmp.Or(err, l.packIndex(ctx)); err != nil { // writes continue meanwhile
			return err
		}
		p.expect(v.live)
		if other.Pack.ID < id {
			p.adopt(other.Pack.ID, v.live)
		}
	}
	for _, spans := range p.found {
		p.live = append(p.live, spans...)
	}
	slices.SortFunc(p.live, compareSpans)
	return l.replacePack(ctx, &p.packReview, nil, unused)
}

// readMembers finds the live spans of the members, and returns the members without any.
func (p *packRepair) readMembers() (unused []*file, err error) {
	if err := p.listMembers(); err != nil {
		return nil, err
	}
	for _, f := range p.members {
		spans, err := p.reader.readSeal(f)
		if err != nil {
			return nil, err
		}
		used := false
		p.reader.log.inspect(func(s *state) {
			s.eachLive(f, spans, func(_ *partition, live span) {
				used = true
				at, _ := slices.BinarySearchFunc(p.found[live.Partition], live, compareSpans)
				p.found[live.Partition] = slices.Insert(p.found[live.Partition], at, live)
			})
		})
		if !used {
			unused = append(unused, f)
		}
	}
	return unused, nil
}

func (p *packRepair) listMembers() error {
	var listed []*file
	if p.pack.Pack.Archived > 0 {
		d, err := p.reader.readDirectory(p.pack)
		if err != nil {
			return fmt.Errorf("only the pack has the names of its objects: %w", err)
		}
		listed = d.files
	}
	p.reader.log.inspect(func(s *state) {
		for _, f := range s.sealed {
			if f.MemberOf == p.pack.Pack.ID {
				p.members = append(p.members, f)
			}
		}
		for _, f := range listed {
			if s.sealed[f.Name] == nil {
				p.members = append(p.members, s.member(f))
			}
		}
	})
	return nil
}

func (p *packRepair) expect(spans []span) {
	for i := range spans {
		if s := &spans[i]; s.pack == p.pack.Pack.ID {
			p.expected[s.Partition] = append(p.expected[s.Partition], s.offsets())
		}
	}
}

// adopt refers to those spans of an earlier pack that are expected and still missing. It skips a reference that is partly
// compacted, because the packs after this one in the search have its remains.
func (p *packRepair) adopt(pack uint64, spans []span) {
	for _, s := range spans {
		found := p.found[s.Partition]
		offsets := s.offsets()
		intact := false
		p.reader.log.inspect(func(st *state) {
			offsets.Start = max(offsets.Start, st.startOf(s.Partition))
			intact = offsets.Start < offsets.End && st.partition(s.Partition).firstCurrent(pack, offsets) == offsets
		})
		at, end := overlapping(found, offsets)
		expected := slices.ContainsFunc(p.expected[s.Partition], func(r Range) bool { return r.Start < offsets.End && offsets.Start < r.End })
		if !intact || !expected || at < end {
			continue
		}
		reference := referenceTo(pack, []span{s})
		if at > 0 && found[at-1].pack == pack && found[at-1].End == s.Start {
			at--
			reference = referenceTo(pack, []span{found[at], reference})
			reference.depth--
		}
		p.found[s.Partition] = slices.Replace(found, at, end, reference)
	}
}
