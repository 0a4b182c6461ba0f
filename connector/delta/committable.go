package delta

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// changesTag precedes the committable of a changelog sink. No msgpack value begins with it, so a job that has gained or lost its
// key can tell the committables of its earlier form. That of a sink which appends is the committable of package file.
const changesTag = "\xc1"

func encodeChanges(c lake.Changes) ([]byte, error) {
	b, err := msgpack.Marshal(c)
	return append([]byte(changesTag), b...), err
}

func hasChanges(committable []byte) bool { return bytes.HasPrefix(committable, []byte(changesTag)) }

func decodeChanges(committable []byte) (p lake.Changes, _ error) {
	if !hasChanges(committable) {
		return lake.Changes{Data: committable}, nil
	}
	if err := unpack.Unmarshal(committable[len(changesTag):], &p); err != nil {
		return p, fmt.Errorf("delta: cannot decode the pre-commit data: %w", err)
	}
	return p, nil
}

// pendingFile is a data file or a key file of a checkpoint.
type pendingFile struct {
	file.Written
	generation int
}

// pending is what the writers have prepared for a checkpoint, and for the aborted ones before it.
type pending struct {
	parts      []lake.Changes
	data, keys []pendingFile // keys are in the order of their generations
	// files has the committables of package file for each checkpoint.
	files []operator.Committable
}

func decodePending(checkpoints []operator.Committable) (*pending, error) {
	p, first := &pending{}, 0
	for _, checkpoint := range checkpoints {
		var files [][]byte
		for _, b := range checkpoint.Prepared {
			part, err := decodeChanges(b)
			if err != nil {
				return nil, err
			}
			p.parts = append(p.parts, part)
			files = append(files, slices.DeleteFunc([][]byte{part.Data, part.Keys}, func(b []byte) bool { return b == nil })...)
		}
		written, err := file.WrittenIn(files)
		if err != nil {
			return nil, err
		}
		next := first
		for _, f := range written {
			name, isKeys := strings.CutPrefix(f.Name, keysFolder+"/")
			generation := first + lake.GenerationOf(name)
			next = max(next, generation+1)
			if isKeys {
				p.keys = append(p.keys, pendingFile{f, generation})
			} else {
				p.data = append(p.data, pendingFile{f, generation})
			}
		}
		p.files = append(p.files, operator.Committable{Epoch: checkpoint.Epoch, Prepared: files})
		first = next
	}
	slices.SortStableFunc(p.keys, func(a, b pendingFile) int { return a.generation - b.generation })
	return p, nil
}

func (p *pending) dataFiles() (all []file.Written) {
	for _, f := range p.data {
		all = append(all, f.Written)
	}
	return all
}

// checksum distinguishes a checkpoint's files from those that a copy of the job has written.
func (p *pending) checksum() (sum int64) {
	for _, f := range slices.Concat(p.data, p.keys) {
		sum ^= int64(xxh3.HashString(fmt.Sprint(f.Name, " ", f.Size)) >> 1)
	}
	return sum
}
