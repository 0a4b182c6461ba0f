package delta

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"
)

// MergeFiles makes a [ChangeSink] merge the small files of a partition when it has n of about the same size. The default is 8.
func MergeFiles(n int) SinkOption { return func(w *writing) { w.merge = cmp.Or(n, -1) } }

const (
	defaultMerge = 8
	// maxCompacted and maxCompactedFiles bound the input of one compaction, during which the next checkpoint is not committed.
	maxCompacted, maxCompactedFiles = 256 << 20, 1000
)

// sizeClasses are the upper limits of the sizes of files that are merged with each other. A row is therefore copied a few times,
// rather than by every compaction. Larger files are left alone.
var sizeClasses = []int64{256 << 10, 2 << 20, 16 << 20}

// compact merges small files, in a version that changes no rows. A failure is only logged, because the next commit tries again.
func (c *committer) compact(ctx context.Context) {
	base := c.state
	if base == nil {
		return
	}
	st, err := base.storage()
	if err != nil { // The table does not exist.
		return
	}
	w := &rewriter{log: c.log, st: st}
	described := base.metaData
	actions, err := c.mergeAll(ctx, w)
	if err != nil {
		c.log.discard(ctx, w.written...)
	} else if actions != nil {
		err = c.commit(ctx, func(s *state) ([]action, error) {
			if added := actions[len(actions)-1].Add; added != nil && s.hasOrHad(added.key().path) {
				return nil, nil
			}
			removed := slices.ContainsFunc(actions, func(a action) bool {
				if a.Remove == nil {
					return false
				}
				f := s.files[a.Remove.key().path]
				return f.key() != a.Remove.key()
			})
			if removed || s.metaData.SchemaString != described.SchemaString { // Another writer was first.
				c.log.discard(ctx, w.written...)
				return nil, nil
			}
			return append([]action{operationInfo(s, "OPTIMIZE")}, actions...), c.checkTable(s)
		})
	}
	if err != nil {
		c.warn("small files could not be merged; the next commit will try again", "err", err)
	}
}

// mergeAll writes the merged files, and returns the actions that replace their sources.
func (c *committer) mergeAll(ctx context.Context, w *rewriter) (actions []action, _ error) {
	least := cmp.Or(c.w.merge, defaultMerge)
	classes := map[string][]*add{}
	for _, f := range c.state.ordered() {
		if class, _ := slices.BinarySearch(sizeClasses, f.Size); class < len(sizeClasses) {
			partition, _ := json.Marshal(f.PartitionValues) // Strings cannot fail.
			key := fmt.Sprint(class, string(partition))
			classes[key] = append(classes[key], &f)
		}
	}
	var size, files int64
	for _, key := range slices.Sorted(maps.Keys(classes)) {
		if len(classes[key]) < least {
			continue
		}
		if size >= maxCompacted || files >= maxCompactedFiles {
			break
		}
		layouts := map[string][]*add{}
		var group []*add
		var groupSize int64
		for _, f := range classes[key] {
			layout, err := c.layoutOf(ctx, w, f)
			if err != nil {
				return nil, fmt.Errorf("reading %s: %w", f.Path, err)
			}
			if layouts[layout] = append(layouts[layout], f); len(layouts[layout]) > len(group) {
				group = layouts[layout]
				groupSize += f.Size
			}
			if len(group) >= least && (groupSize >= rewrittenBytes || len(group) >= maxCompactedFiles) {
				break
			}
		}
		if len(group) < least {
			continue
		}
		some, err := w.merge(ctx, group)
		if err != nil {
			return nil, err
		}
		actions = append(actions, some...)
		size += groupSize
		files = files + int64(len(group))
	}
	return actions, nil
}

// layoutOf returns a text that is equal for files whose rows can be copied into one file.
func (c *committer) layoutOf(ctx context.Context, w *rewriter, f *add) (string, error) {
	s := c.summaries.of(f)
	if s.layout != "" && s.schema == c.state.metaData.SchemaString {
		return s.layout, nil
	}
	r, footer, err := c.log.openParquet(ctx, f.Path, f.Size)
	if err != nil {
		return "", err
	}
	defer r.Close()
	copier, err := w.copier(r, footer)
	if err != nil {
		return "", err
	}
	s.layout = fmt.Sprint(xxh3.HashString128(fmt.Sprintf("%#v", copier.Fields)))
	s.schema = c.state.metaData.SchemaString
	return s.layout, nil
}

func (w *rewriter) merge(ctx context.Context, files []*add) (actions []action, _ error) {
	var sources []rowSource
	for _, f := range files {
		deleted, err := w.log.readVector(ctx, f.DeletionVector)
		if err != nil {
			return nil, err
		}
		sources = append(sources, without(f, deleted))
		actions = append(actions, removal(f, false))
	}
	merged, err := w.rewrite(ctx, folderOf(files[0].Path), sources)
	for i := range merged {
		actions = append(actions, action{Add: &merged[i]})
	}
	return actions, err
}
