package local

import (
	"slices"

	"github.com/weirflow/weir/flow"
)

// maxSnapshots is how many epochs that are not known to be committed name files. Epochs
// that fail after a task has stored its part are never heard of again.
const maxSnapshots = 4

// references say which kept files are needed. They have no I/O.
type references struct {
	entries map[key]*entry
	bytes   int64 // of entries, and of what has taken room and is no entry yet
	newest  flow.Epoch
	epochs  map[flow.Epoch][]key // that snapshots of the epoch name
	commits uint64
}

type entry struct {
	name  fileName
	named int // how often epochs name it
	// born is when it was kept, counted in commits: a file is kept before the snapshot is
	// whole that names it, and one that was restored before there is any.
	born uint64
}

func (b *references) init() {
	b.entries = map[key]*entry{}
	b.epochs = map[flow.Epoch][]key{}
}

func (b *references) has(k key) bool { return b.entries[k] != nil }

// keep notes a file, and says under which name it is kept; false if that was so before. Its
// bytes are counted already.
func (b *references) keep(n fileName) (is fileName, kept bool) {
	if old := b.entries[n.key]; old != nil {
		old.born = b.commits
		return old.name, false
	}
	e := &entry{name: n, born: b.commits}
	for _, keys := range b.epochs {
		for _, k := range keys {
			if k == n.key {
				e.named++
			}
		}
	}
	b.entries[n.key] = e
	return n, true
}

// snapshot adds what the snapshot of one task names.
func (b *references) snapshot(e flow.Epoch, keys []key) []fileName {
	if e < b.newest {
		return nil
	}
	b.epochs[e] = append(b.epochs[e], keys...)
	for _, k := range keys {
		if x := b.entries[k]; x != nil {
			x.named++
		}
	}
	var open []flow.Epoch
	for x := range b.epochs {
		if x > b.newest {
			open = append(open, x)
		}
	}
	if len(open) <= maxSnapshots {
		return nil
	}
	b.drop(slices.Min(open))
	return b.sweep()
}

// committed drops what older epochs name.
func (b *references) committed(e flow.Epoch) []fileName {
	if e <= b.newest {
		return nil
	}
	b.newest = e
	b.commits++
	for x := range b.epochs {
		if x < e {
			b.drop(x)
		}
	}
	return b.sweep()
}

func (b *references) drop(e flow.Epoch) {
	for _, k := range b.epochs[e] {
		if x := b.entries[k]; x != nil {
			x.named--
		}
	}
	delete(b.epochs, e)
}

// sweep forgets what nothing names, and was there for a whole epoch.
func (b *references) sweep() (gone []fileName) {
	for _, x := range b.entries {
		if x.named == 0 && x.born+1 < b.commits {
			gone = append(gone, x.name)
			delete(b.entries, x.name.key)
			b.bytes -= x.name.size
		}
	}
	return gone
}

// forget takes a file out; false if it is not there under that name.
func (b *references) forget(n fileName) bool {
	x := b.entries[n.key]
	if x == nil || x.name != n {
		return false
	}
	delete(b.entries, n.key)
	b.bytes -= n.size
	return true
}
