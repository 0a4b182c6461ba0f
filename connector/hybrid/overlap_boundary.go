package hybrid

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// boundary decides which rows of one split of the stream are in the archive. It is part of the split's position until
// the split has passed the archive; see docs/format/sources.md.
type boundary struct {
	// Hashes are those of the remembered rows, sorted. Used flags the ones that the split has matched.
	Hashes []uint64 `msgpack:"hashes"`
	Used   []byte   `msgpack:"used"`
	// Truncated, Cut and Newest are those of the tail.
	Truncated bool      `msgpack:"truncated"`
	Cut       flow.Time `msgpack:"cut"`
	Newest    flow.Time `msgpack:"newest"`
	// Until is the time after which a row shows that the split has passed the archive.
	Until flow.Time `msgpack:"until"`
	// Assumed counts the rows at or before Cut that were skipped since the last match.
	Assumed int64 `msgpack:"assumed"`
	// Ended is true once the split has had a row that is not in the archive.
	Ended bool `msgpack:"ended"`
	// Skipped counts the archived rows, and Missing the other rows in the archive's time range.
	Skipped int64 `msgpack:"skipped"`
	Missing int64 `msgpack:"missing"`
	// Shared is true if the archive has identical rows, which other splits may match too.
	Shared bool `msgpack:"shared"`
	// Doubtful counts the skipped rows that may have been new copies of archived ones.
	Doubtful int64 `msgpack:"doubtful"`
	// Position is the split's own data, in the encoded form only.
	Position []byte `msgpack:"position"`

	passed bool
}

// boundaryMagic begins the data of a split that has a boundary. No msgpack value begins with 0xc1.
var boundaryMagic = []byte("\xc1overlap")

// attach adds a boundary to each of the splits.
func (o *Overlap[T]) attach(t *tail, splits []operator.Split) (err error) {
	if len(splits) == 0 || len(t.Times) == 0 && !t.Truncated {
		return nil
	}
	share := t.newest(max(tailRows/len(splits), 1))
	b := boundary{Hashes: slices.Sorted(slices.Values(share.Hashes)), Used: make([]byte, (len(share.Hashes)+7)/8),
		Truncated: share.Truncated, Cut: share.Cut, Newest: share.Newest, Until: share.Newest.Add(o.OutOfOrder)}
	b.Shared = len(splits) > 1 && len(slices.Compact(slices.Clone(b.Hashes))) < len(b.Hashes)
	for i := 0; i < len(splits) && err == nil; i++ {
		splits[i].Data, err = b.encode(splits[i].Data)
	}
	return err
}

func (b *boundary) encode(position []byte) ([]byte, error) {
	with := *b
	with.Position = position
	data, err := msgpack.Marshal(&with)
	return slices.Concat(boundaryMagic, data), err
}

// detach removes the boundary from the data of a split, and returns it. It returns nil if the split has none.
func detach(s *operator.Split) (*boundary, error) {
	data, ok := bytes.CutPrefix(s.Data, boundaryMagic)
	if !ok {
		return nil, nil
	}
	b := &boundary{}
	err := unpack.Unmarshal(data, b)
	if err == nil && 8*len(b.Used) < len(b.Hashes) {
		err = errors.New("it is incomplete")
	}
	if err != nil {
		return nil, fmt.Errorf("hybrid: the saved position of split %q cannot be read: %w", s.ID, err)
	}
	s.Data, b.Position = b.Position, nil
	return b, nil
}

// match marks one remembered row with the hash as used, and reports whether there was one.
func (b *boundary) match(hash uint64) bool {
	first, _ := slices.BinarySearch(b.Hashes, hash)
	// The used ones of equal hashes come first.
	i := first + sort.Search(len(b.Hashes)-first, func(i int) bool {
		i += first
		return b.Hashes[i] != hash || b.Used[i/8]&(1<<(i%8)) == 0
	})
	if i == len(b.Hashes) || b.Hashes[i] != hash {
		return false
	}
	b.Used[i/8] |= 1 << (i % 8)
	return true
}

// archived reports whether the next row of the split is in the archive. It returns an error if that cannot be decided.
func (b *boundary) archived(r Row) (bool, error) {
	switch {
	case b.passed:
		return false, nil
	case b.Newest == flow.MinTime:
		b.passed = true
		if b.match(r.Hash) {
			return false, errors.New("it begins with a row that is also in the archive, and without an event time " +
				"the archived rows cannot be told from new rows with the same values")
		}
		return false, nil
	case r.Time > b.Newest:
		b.Ended, b.passed = true, r.Time > b.Until
		return false, nil
	case b.Truncated && r.Time <= b.Cut:
		if b.Ended {
			return false, fmt.Errorf("after new rows, it has one that is not newer than %s, and older rows of the archive are not remembered",
				b.Cut.Std().UTC())
		}
		b.Assumed++
	case b.match(r.Hash):
		// Whatever follows a row that was written after the archive is new too, unless the archive was filtered.
		b.Assumed = 0
		if b.Shared || b.Missing > 0 {
			b.Doubtful++
		}
	case b.Assumed > 0 && !b.Ended:
		return false, fmt.Errorf("its row of %s is not in the archive, so the %d older rows before it may not be either",
			r.Time.Std().UTC(), b.Assumed)
	default:
		b.Ended = true
		b.Missing++
		return false, nil
	}
	b.Skipped++
	return true, nil
}

// report logs the outcome when the split has passed the archive.
func (b *boundary) report(log *slog.Logger, split, remedy string) {
	switch {
	case b.Newest == flow.MinTime && b.Truncated:
		log.Warn("the stream cannot be compared with the archive, which is large and has no event times, or was read by an earlier "+
			"version of the job; rows that are in both are read twice", "split", split, "remedy", remedy)
	case b.Assumed > 0:
		log.Warn("rows of the stream were skipped because they are older than the end of the archive; they were not compared with it",
			"split", split, "rows", b.Assumed, "remedy", remedy)
	case b.Skipped+b.Missing > 0:
		log.Info("the stream has passed the end of the archive", "split", split, "skipped", b.Skipped, "doubtful", b.Doubtful,
			"not_archived", b.Missing)
	}
}

// trimmer removes the archived rows from the records of one reader.
type trimmer[T any] struct {
	*Overlap[T]
	log        *slog.Logger
	identify   func(*T, []Row) []Row
	boundaries map[string]*boundary // by split, until it has passed the archive
	rows       []Row
	archived   []bool
}

func (t *trimmer[T]) trim(read *operator.Records[T]) error {
	b := t.boundaries[read.Split]
	if b == nil {
		return nil
	}
	kept, doubted := 0, b.Doubtful > 0
	for i := range read.Values {
		dropped, err := t.trimRecord(b, &read.Values[i])
		if err != nil {
			return &flow.Failure{Domain: flow.DomainUser,
				Cause: fmt.Errorf("hybrid: the overlap of the archive and split %q cannot be resolved: %w; %s", read.Split, err, t.Remedy)}
		}
		if dropped {
			continue
		}
		read.Values[kept] = read.Values[i]
		if len(read.Times) > 0 {
			read.Times[kept] = read.Times[i]
		}
		if len(read.Hashes) > 0 {
			read.Hashes[kept] = read.Hashes[i]
		}
		kept++
	}
	if !doubted && b.Doubtful > 0 {
		t.log.Warn("rows of the stream are skipped because they equal archived rows, but some may be new rows with the same values and time",
			"split", read.Split, "remedy", t.Remedy)
	}
	clear(read.Values[kept:])
	read.Values = read.Values[:kept]
	read.Times = read.Times[:min(kept, len(read.Times))]
	read.Hashes = read.Hashes[:min(kept, len(read.Hashes))]
	if b.passed || read.Done {
		b.report(t.log, read.Split, t.Remedy)
		delete(t.boundaries, read.Split)
	}
	return nil
}

func (t *trimmer[T]) trimRecord(b *boundary, record *T) (dropped bool, err error) {
	t.rows = t.identify(record, t.rows[:0])
	t.archived = t.archived[:0]
	for _, row := range t.rows {
		archived, err := b.archived(row)
		if err != nil {
			return false, err
		}
		t.archived = append(t.archived, archived)
	}
	if !slices.Contains(t.archived, true) {
		return false, nil
	}
	if t.Skip != nil {
		t.Skip(record, t.archived)
	}
	return t.Skip == nil, nil
}
