package replica

import (
	"errors"
	"maps"
	"slices"
	"time"
)

// A replica that lags further behind the quorum receives no more entries of its fragment. Repair completes it later.
const (
	maxLagBytes   = 32 << 20
	maxLagEntries = 1024
)

// writer appends to one file, for one goroutine at a time.
type writer struct {
	*leader
	port port
	// current is the file's open fragment, if Open is set. In any case, its End is the size of the file.
	current fragment
	// synced has the end that each replica has confirmed. It omits those that have failed.
	synced map[string]int64
	// window has the entries that some replica has yet to confirm, and spare is the memory of one that has left it.
	window []sentEntry
	spare  []byte
	// ring is the value of leader.mu.rings when the open fragment was placed.
	ring int
}

type sentEntry struct {
	position int64
	data     []byte
}

// append returns nil once a quorum has synced an entry. If replicas fail, it continues in a new fragment.
func (w *writer) append(entry []byte) error {
	for range Factor {
		if !w.current.Open {
			if err := w.openFragment(); err != nil {
				return err
			}
		}
		if w.current.Open && w.replicate(entry) {
			return nil
		}
		if err := w.closeFragment(); err != nil {
			return err
		}
	}
	return w.unreachable("a write needs two agents that store replicas")
}

// openFragment opens a fragment if a quorum of nodes creates it.
func (w *writer) openFragment() error {
	f := fragment{id: w.allocate(), File: w.current.File, Start: w.current.End, End: w.current.End, Open: true}
	defer w.release(f.id)
	w.locked(func() { w.ring = w.mu.rings })
	var requests []*request
	for _, node := range w.place() {
		requests = append(requests, f.request(opCreate, node))
	}
	if len(requests) < quorum {
		return nil
	}
	w.synced = map[string]int64{}
	w.window = nil
	for _, r := range w.gather(w.port, requests, grace, hasQuorum) {
		f.Nodes = append(f.Nodes, r.request.Node)
		w.synced[r.request.Node] = f.Start
	}
	if len(f.Nodes) < quorum {
		return nil
	}
	if err := w.commit(w.port, edit{add: []fragment{f}}); err != nil {
		return err
	}
	w.current = f
	w.locked(func() { w.mu.writing[f.id] = f })
	return nil
}

// replicate reports whether a quorum has synced an entry.
func (w *writer) replicate(entry []byte) bool {
	w.trimWindow()
	f := &w.current
	sent := sentEntry{f.End, append(w.spare[:0], entry...)}
	end := f.End + int64(len(entry))
	w.window = append(w.window, sent)
	w.spare = nil
	for _, node := range f.Nodes {
		if _, ok := w.synced[node]; ok {
			r := f.request(opAppend, node)
			r.Position = sent.position
			r.data = sent.data
			w.port.send(w.stamp(r))
		}
	}
	for w.countSynced(end) < quorum {
		if len(w.synced) < quorum {
			return false
		}
		if !w.receive(quickTimeout + transferTime(int64(len(entry)))) {
			w.dropBefore(end, errSilent)
		}
	}
	f.End = end
	w.update(f.id, func(t *tracked) { t.End = end })
	return true
}

func (w *writer) countSynced(end int64) (n int) {
	for _, synced := range w.synced {
		if synced >= end {
			n++
		}
	}
	return n
}

// receive processes one reply, and reports whether there was one.
func (w *writer) receive(wait time.Duration) bool {
	r, ok := w.port.receive(wait)
	if !ok || r.request.Op != opAppend || r.request.Fragment != w.current.id {
		return ok
	}
	node := r.request.Node
	if synced, ok := w.synced[node]; ok && w.observe(r).err == nil {
		w.synced[node] = max(synced, r.request.Position+int64(len(r.request.data)))
	} else if ok {
		w.drop(node)
	}
	return true
}

func (w *writer) drop(node string) {
	delete(w.synced, node)
	w.window = nil // the node's requests may still use the memory
	w.update(w.current.id, func(f *tracked) { f.degraded = true })
	w.wake()
}

func (w *writer) dropBefore(end int64, why error) {
	for _, node := range w.current.Nodes {
		if synced, ok := w.synced[node]; ok && synced < end {
			w.avoid(node, why)
			w.drop(node)
		}
	}
}

// trimWindow processes the replies that have arrived, and drops a replica that lags too far.
func (w *writer) trimWindow() {
	for more := true; more; {
		more = w.receive(0)
	}
	for len(w.window) > 0 && w.countSynced(w.window[0].position+1) == len(w.synced) {
		w.spare = w.window[0].data
		w.window = slices.Delete(w.window, 0, 1)
	}
	if len(w.window) >= maxLagEntries || len(w.window) > 1 && w.current.End-w.window[0].position > maxLagBytes {
		w.dropBefore(w.current.End, errors.New("it is slower than the other replicas"))
	}
}

// closeFragment closes the open fragment after its last acknowledged entry. Replicas may have more, which nobody reads.
func (w *writer) closeFragment() error {
	if !w.current.Open {
		return nil
	}
	w.current.Open = false
	w.locked(func() { delete(w.mu.writing, w.current.id) })
	return w.commit(w.port, closing(w.current, w.current.End))
}

// rearranged reports whether the ring has changed since the latest fragment was placed.
func (w *writer) rearranged() (changed bool) {
	w.locked(func() { changed = w.ring != w.mu.rings })
	return changed
}

// needsRepair reports whether repair could improve the open fragment. Repair only changes closed fragments.
func (w *writer) needsRepair() bool {
	w.trimWindow()
	var suspect bool
	w.update(w.current.id, func(f *tracked) { suspect = f.suspect })
	return suspect || w.improve(slices.Sorted(maps.Keys(w.synced)), 0) != nil
}

// closeIfDegraded closes the open fragment if it needs a repair, or if other disks should take the further writes.
func (w *writer) closeIfDegraded() error {
	switch {
	case !w.current.Open:
	case w.needsRepair():
		return w.closeFragment()
	case w.misplaced(w.current.Nodes):
		// A repair would copy the entries that are still on their way to the slowest replica.
		w.update(w.current.id, func(f *tracked) { f.postponed = w.mu.now.Add(retryPause) })
		return w.closeFragment()
	}
	return nil
}
