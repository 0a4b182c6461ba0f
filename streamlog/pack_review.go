package streamlog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// packReview is a pack in memory, for reclaiming the space of its members. Its user holds the lock maintaining.
type packReview struct {
	pack *file
	// members is sorted by name. live has the spans that are still needed, and usage their sums.
	members []*file
	live    []span
	usage   map[*file]usage
	// garbage cancels that of the pack, and passes that of its dead references on.
	garbage garbage
}

// readPack bypasses the cache of pages.
func (r *Reader) readPack(ctx context.Context, pack *file) (*packReview, error) {
	d, err := r.readDirectory(pack)
	if err != nil {
		return nil, err
	}
	id := pack.Pack.ID
	v := &packReview{pack: pack, usage: map[*file]usage{}, live: make([]span, 0, len(d.Pages)*r.log.o.testing.pack.pageSpans)}
	r.log.inspect(func(s *state) {
		v.garbage = garbage{id: -s.garbage[id]}
		for _, f := range d.files {
			v.members = append(v.members, s.member(f))
		}
	})
	for _, page := range d.Pages {
		data, err := r.readPage(pack, page)
		if err == nil {
			r.log.inspect(func(s *state) { err = data.each(v.members, func(sp *span) { v.add(s, sp) }) })
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
	}
	sortByName(v.members)
	return v, nil
}

func (v *packReview) add(s *state, sp *span) {
	if !s.isLive(v.pack.Pack.ID, sp.Partition, sp.offsets()) {
		if sp.isReference() {
			v.garbage[sp.pack] += sp.Bytes
		}
		return
	}
	if sp.isReference() {
		v.live = append(v.live, *sp)
		return
	}
	p := s.partition(sp.Partition)
	p.eachCurrent(v.pack.Pack.ID, sp.offsets(), func(run Range) {
		part := sp.clipped(run)
		v.live = append(v.live, part)
		v.usage[sp.file] = v.usage[sp.file].with(p, &part)
	})
}

// optionalReviews is the number of packs with little garbage that one run of maintenance reviews.
const optionalReviews = 4

// reviewPacks reclaims the space of packed files until none is due, or until retention is due again.
func (l *Log) reviewPacks(ctx context.Context) (failure error) {
	deadline := time.Now().Add(l.o.MaintenanceInterval)
	failed := map[*file]bool{}
	for allowance := optionalReviews; time.Now().Before(deadline) && ctx.Err() == nil; {
		var urgent, optional []*file
		l.inspect(func(s *state) {
			now, _ := l.clock.read()
			urgent, optional = s.planReviews(l.o.ExtentSize, now, l.shortLocked())
		})
		optional = optional[:min(len(optional), allowance)]
		due := slices.DeleteFunc(slices.Concat(urgent, optional), func(f *file) bool { return failed[f] })
		if len(due) == 0 {
			break
		}
		if slices.Contains(optional, due[0]) {
			allowance--
		}
		if err := l.reviewPack(ctx, due[0], l.chooseWasteLocked); err != nil {
			failed[due[0]] = true
			failure = cmp.Or(failure, err)
		}
		if err := errors.Join(l.removeUnreferenced(ctx), l.packIndex(ctx)); err != nil {
			return errors.Join(failure, err)
		}
		l.measureFreeSpace()
	}
	return failure
}

// chooseWasteLocked takes larger steps than reclaim does, because each step also rewrites the pack.
func (l *Log) chooseWasteLocked(v *packReview) []*file {
	return chooseRewrite(v.members, v.usage, rewriteLimits{extentSize: l.o.ExtentSize, step: 4 * l.o.ExtentSize, room: l.mu.free / 2, short: l.shortLocked()})
}

// sortPacked prepares some extents of a pack for their upload.
func (l *Log) sortPacked(ctx context.Context, pack *file) error {
	return l.reviewPack(ctx, pack, func(v *packReview) (inputs []*file) {
		room := l.mu.free / 2
		for _, f := range v.members {
			u := v.usage[f]
			f.sorted = !needsSorting(f, u) || u.bytes > l.mu.free/2
			fits := len(inputs) == 0 || len(inputs) < mergeWidth && u.bytes <= room && l.uptime() >= wideSortUptime
			if fits && !f.sorted && f.Object == "" && !f.corrupt && u.spans > 0 {
				inputs = append(inputs, f)
				room -= u.bytes
			}
		}
		return inputs
	})
}

// reviewPack deletes the members that are not needed, rewrites those that chooseLocked returns, and archives the offloaded ones.
func (l *Log) reviewPack(ctx context.Context, pack *file, chooseLocked func(*packReview) []*file) error {
	r := l.newBackgroundReader()
	defer r.Close()
	l.inspect(func(*state) { pack.reviewed, _ = l.clock.read() })
	v, err := r.readPack(ctx, pack)
	if err != nil {
		return err
	}
	id := pack.Pack.ID
	var inputs []*file
	var count memberCount
	l.inspect(func(s *state) {
		inputs = chooseLocked(v)
		count = s.countMembers()[id]
	})
	unused := slices.DeleteFunc(slices.Clone(v.members), func(f *file) bool { return v.usage[f].spans > 0 })
	deadReferences := len(v.garbage) > 1
	if len(inputs)+len(unused) == 0 && !deadReferences && (count.local > 0 || count.offloaded == 0) {
		if v.garbage[id] == 0 {
			return nil
		}
		return l.commitSwap(ctx, &swap{Packs: &packChange{Garbage: v.garbage}})
	}
	w := segmentWriter{log: l, listed: map[string][]spanInfo{}}
	defer w.close()
	if len(inputs) > 0 {
		v.garbage[id] = 1 // the next review may find more
		if err := v.rewrite(ctx, r, &w, inputs); err != nil {
			l.inspect(func(*state) { postponeCorrupt(inputs, v.usage) })
			return err
		}
	}
	return l.replacePack(ctx, v, w.sealed, append(inputs, unused...))
}

// rewrite copies the live spans of some members to new segments.
func (v *packReview) rewrite(ctx context.Context, r *Reader, w *segmentWriter, inputs []*file) error {
	replaced := fileSet(inputs)
	for _, s := range v.live {
		if !replaced[s.file] {
			continue
		}
		r.log.inspect(func(*state) { s.Start = max(s.Start, r.log.mu.state.startOf(s.Partition)) })
		w.endSpan()
		if err := cmp.Or(ctx.Err(), w.copySpan(r, s)); err != nil {
			return err
		}
	}
	if err := w.seal(); err != nil {
		return err
	}
	v.live = slices.DeleteFunc(v.live, func(s span) bool { return replaced[s.file] })
	for _, info := range w.sealed {
		f := &file{fileInfo: info}
		for _, s := range w.listed[info.Name] {
			f.recordBytes += s.Bytes
			v.live = append(v.live, span{spanInfo: s, file: f})
		}
	}
	slices.SortFunc(v.live, compareSpans)
	return nil
}

// replacePack commits the live spans as the pack's next file, or deletes the pack if there are none.
func (l *Log) replacePack(ctx context.Context, v *packReview, added []fileInfo, removed []*file) error {
	c := &swap{Add: added, Remove: []string{v.pack.Name}, Packs: &packChange{ID: v.pack.Pack.ID, Garbage: v.garbage, Released: map[string]string{}}}
	for _, f := range removed {
		if f.listedIn != nil {
			c.Packs.Released[f.Name] = f.Object
		} else {
			c.Remove = append(c.Remove, f.Name)
		}
	}
	return l.commitPack(ctx, l.lastFile.Add(1), v.live, c)
}

// clipDeleted removes the deleted offsets from the first reference of each partition, which shows the packs that have garbage.
func (l *Log) clipDeleted(ctx context.Context) (failure error) {
	type deletion struct {
		reference span
		before    int64
	}
	var all []deletion
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			if len(p.spans) > 0 && p.spans[0].pack != 0 && p.spans[0].Start < p.Start {
				all = append(all, deletion{p.spans[0], p.Start})
			}
		}
	})
	r := l.newBackgroundReader()
	defer r.Close()
	var cuts referenceCuts
	for i := 0; i < len(all) && failure == nil; i++ {
		failure = cmp.Or(ctx.Err(), r.tolerate(cuts.cut(r, all[i].reference, Range{0, all[i].before})))
	}
	if c := cuts.change(); c != nil {
		return errors.Join(failure, l.commitSwap(ctx, &swap{Packs: c}))
	}
	return failure
}
