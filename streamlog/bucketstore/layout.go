package bucketstore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/fencedlog"
	"github.com/weirflow/weir/streamlog/journal"
)

// The directories of the objects.
const (
	epochDir    = "epochs/"
	manifestDir = "manifests/"
	dataDir     = "data/"
)

const epochDigits = 12

func numbering(dir string) fencedlog.Log { return fencedlog.Log{Prefix: dir, Digits: epochDigits} }

func numbered(dir string, epoch uint64) string { return numbering(dir).Key(epoch) }

// latest returns the highest number among the objects of a directory, or 0.
func latest(objects map[string]int64, dir string) (highest uint64) {
	for name := range objects {
		if n, ok := numbering(dir).Number(name); ok {
			highest = max(highest, n)
		}
	}
	return highest
}

// part is an object that holds consecutive entries of a file.
type part struct {
	file string
	// generation distinguishes the file from earlier ones with its name, and sorts after theirs.
	generation string
	position   int64
	// epoch is that of the leader that wrote the object.
	epoch uint64
	size  int64
}

func (p part) name() string {
	return fmt.Sprintf("%s%s/%s/%012d.%d", dataDir, p.file, p.generation, p.position, p.epoch)
}

func parsePart(name string) (p part, ok bool) {
	fields := strings.Split(name, "/")
	if len(fields) != 4 {
		return p, false
	}
	p.file, p.generation = fields[1], fields[2]
	_, err := fmt.Sscanf(fields[3], "%d.%d", &p.position, &p.epoch)
	return p, err == nil && name == p.name()
}

// file is the list of a file's parts, in the order of their positions.
type file struct {
	parts []part
	// missing is set if a part is missing. That is harmless if the file was being created or removed.
	missing error
}

func (f *file) size() int64 {
	if len(f.parts) == 0 {
		return 0
	}
	last := f.parts[len(f.parts)-1]
	return last.position + last.size
}

// resolve decides which objects make up the files: those that the latest manifest names, and those that its leader
// wrote. Any other was written by a leader after its replacement, and so was never acknowledged.
func resolve(objects map[string]int64, manifest []string, epoch uint64) (files map[string]*file, garbage []string) {
	adopted := slices.Clone(manifest)
	exists := map[string]bool{}
	for name := range objects {
		p, ok := parsePart(name)
		switch _, listed := slices.BinarySearch(manifest, name); {
		case !ok:
		case listed || p.epoch == epoch:
			adopted = append(adopted, name)
			exists[p.generation] = true
		default:
			garbage = append(garbage, name)
		}
	}
	slices.Sort(adopted)
	files = map[string]*file{}
	for _, name := range slices.Compact(adopted) {
		p, _ := parsePart(name)
		if !exists[p.generation] {
			continue // the file has been removed
		}
		f := files[p.file]
		if f != nil && f.parts[0].generation != p.generation {
			garbage = append(garbage, f.names()...)
			f = nil
		}
		if f == nil {
			f = new(file)
			files[p.file] = f
		}
		if p.size = objects[name]; p.size == 0 || p.position != f.size() {
			f.lacks(f.size())
		}
		f.parts = append(f.parts, p)
	}
	slices.Sort(garbage)
	return files, garbage
}

func (f *file) lacks(position int64) {
	f.missing = cmp.Or(f.missing, fmt.Errorf("%w: the bucket lacks the object that begins at byte %d", journal.ErrCorrupt, position))
}

func (f *file) names() (names []string) {
	for _, p := range f.parts {
		names = append(names, p.name())
	}
	return names
}
