package hudi

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/lake"
)

// listing has the files below a table's directory.
type listing struct {
	files      map[string]lake.Entry // the base files, by their paths
	partitions map[string]bool
}

func newListing() *listing {
	return &listing{files: map[string]lake.Entry{}, partitions: map[string]bool{}}
}

// partitionMarker begins the name of the file that makes a directory a partition.
const partitionMarker = ".hoodie_partition_metadata"

func (l *listing) add(e lake.Entry) {
	if dir, name := path.Split(e.Name); strings.HasPrefix(name, partitionMarker) {
		l.partitions[strings.TrimSuffix(dir, "/")] = true
	} else if baseFileName.MatchString(name) {
		l.files[e.Name] = e
	}
}

// snapshot has the latest base file of each file group.
type snapshot struct {
	latest   map[fileGroup]baseFile
	replaced map[fileGroup]bool
}

// newSnapshot returns the snapshot after the given commits, which are in order. The commits name their own files, which
// excludes those of failed task attempts. The listing supplies the files of archived commits.
func newSnapshot(t *timeline, commits []*commit, l *listing) (*snapshot, error) {
	s := &snapshot{latest: map[fileGroup]baseFile{}, replaced: map[fileGroup]bool{}}
	empty, last := map[instant]bool{}, ""
	for _, c := range commits {
		empty[c.instant] = c.empty
		last = c.instant
		for _, g := range c.replaced {
			s.replaced[g] = true
		}
	}
	for name := range l.files {
		if f, ok := parseBaseFile(name); ok && (empty[f.instant] || t.archived(f.instant) && f.instant < last) {
			s.offer(f)
		}
	}
	for _, c := range commits {
		for _, f := range c.files {
			s.offer(f)
		}
	}
	for _, f := range s.files() {
		if _, ok := l.files[f.path]; !ok {
			return nil, cleaned("the base file " + f.path)
		}
		if !l.partitions[f.partition] {
			return nil, fmt.Errorf("%w: the directory of the base file %s has no file %s; if the table was copied, copy its hidden "+
				"files too, and otherwise move that directory out of the table", errDamaged, f.path, partitionMarker)
		}
	}
	return s, nil
}

func (s *snapshot) offer(f baseFile) {
	old := s.latest[f.fileGroup]
	if !s.replaced[f.fileGroup] && cmp.Or(strings.Compare(f.instant, old.instant), strings.Compare(f.path, old.path)) > 0 {
		s.latest[f.fileGroup] = f
	}
}

// files returns the base files, oldest first.
func (s *snapshot) files() []baseFile {
	return slices.SortedFunc(maps.Values(s.latest), func(a, b baseFile) int {
		return cmp.Or(strings.Compare(a.instant, b.instant), strings.Compare(a.path, b.path))
	})
}

// verify returns an error if the later commits of a copy-on-write table rewrite or replace a base file that the snapshot
// lacks. The listing alone cannot tell a file group that was cleaned from one that was created later.
func (s *snapshot) verify(later []*commit) error {
	seen := map[fileGroup]bool{}
	maps.Copy(seen, s.replaced)
	for _, c := range later {
		for _, f := range c.files {
			if !seen[f.fileGroup] && f.previous != c.instant && s.latest[f.fileGroup].instant < f.previous {
				return cleaned(fmt.Sprintf("the base file of instant %s in the file group %s", f.previous, path.Join(f.partition, f.id)))
			}
			seen[f.fileGroup] = true
		}
		for _, g := range c.replaced {
			if _, ok := s.latest[g]; !ok && !seen[g] {
				return cleaned("the file group " + path.Join(g.partition, g.id))
			}
			seen[g] = true
		}
	}
	return nil
}

func cleaned(what string) error {
	return fmt.Errorf("%w: %s no longer exists, probably because the cleaner has deleted it; read a later instant, "+
		"and raise hoodie.cleaner.commits.retained", errCleaned, what)
}
