package streamlog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog/tenant"
)

// Stream is the definition of a stream.
type Stream struct {
	Name string
	// ID distinguishes the stream from earlier ones with the same name. Create assigns it.
	ID         [16]byte
	Partitions int32
	Config     Config
}

func (st *stream) describe() Stream {
	config := Config{}
	maps.Copy(config, st.Config)
	return Stream{st.Name, st.ID, st.Partitions, config}
}

func (s *state) named(name string) (*stream, error) {
	if st := s.byName[name]; st != nil {
		return st, nil
	}
	return nil, fmt.Errorf("%w: %.260q", ErrNotFound, name)
}

// matching does not return a later stream with the same name.
func (s *state) matching(target Stream) (*stream, error) {
	if st := s.byName[target.Name]; st != nil && st.ID == target.ID {
		return st, nil
	}
	return nil, fmt.Errorf("%w: %.260q", ErrNotFound, target.Name)
}

// Streams returns all streams, sorted by name.
func (l *Log) Streams() (all []Stream) {
	l.inspect(func(s *state) {
		for _, name := range slices.Sorted(maps.Keys(s.byName)) {
			all = append(all, s.byName[name].describe())
		}
	})
	return all
}

// Catalog has the streams that existed at one moment, without their settings. It is immutable.
type Catalog struct {
	// Version grows with each change while the log is open.
	Version int
	ByName  map[string]Stream
	ByID    map[[16]byte]Stream
}

// Catalog returns the same value until a stream is created, altered or deleted.
func (l *Log) Catalog() *Catalog {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.mu.state; l.mu.catalog == nil || l.mu.catalog.Version != s.definitions {
		l.mu.catalog = &Catalog{s.definitions, map[string]Stream{}, map[[16]byte]Stream{}}
		for name, st := range s.byName {
			described := Stream{Name: name, ID: st.ID, Partitions: st.Partitions}
			l.mu.catalog.ByName[name], l.mu.catalog.ByID[st.ID] = described, described
		}
	}
	return l.mu.catalog
}

// Stream returns one stream.
func (l *Log) Stream(name string) (Stream, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	st, err := l.mu.state.named(name)
	if err != nil {
		return Stream{}, err
	}
	return st.describe(), nil
}

// Create creates a stream and returns it with its ID. With dryRun it only validates the request.
func (l *Log) Create(ctx context.Context, st Stream, dryRun bool) (Stream, error) {
	if err := ValidateName(st.Name); err != nil {
		return Stream{}, err
	}
	st.ID = uuid.New()
	return st, l.execute(ctx, func(s *state) (*command, error) {
		if s.byName[st.Name] != nil {
			return nil, fmt.Errorf("%w: %q", ErrExists, st.Name)
		}
		if IsInternalName(st.Name) {
			return nil, fmt.Errorf("%w %q: it is that of an internal topic of Kafka, which Weir does not have; choose another name", ErrInvalidName, st.Name)
		}
		return l.redefine(ctx, s, definition{Number: s.lastStream + 1, ID: st.ID, Name: st.Name}, st, dryRun)
	})
}

// Alter atomically changes a stream's settings or adds partitions. The function change must not use the log. With dryRun
// Alter only validates the result.
func (l *Log) Alter(ctx context.Context, name string, dryRun bool, change func(*Stream) error) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.named(name)
		if err != nil {
			return nil, err
		}
		next := st.describe()
		if err := change(&next); err != nil {
			return nil, err
		}
		if next.Partitions > st.Partitions && st.hasPlacedKeys(next.Config) {
			return nil, fmt.Errorf("%w: stream %q is compacted, and more partitions would separate keys from their older records, which "+
				"could then never be replaced or deleted; copy it to a new stream with more partitions", ErrInvalidPartitions, name)
		}
		return l.redefine(ctx, s, st.definition, next, dryRun)
	})
}

// hasPlacedKeys reports whether, with some settings, the stream has keys that must stay in their partitions. A mirror has the
// partitions of its source in any case.
func (st *stream) hasPlacedKeys(c Config) bool {
	return c.HasPolicy("compact") && c[MirrorSource] == "" &&
		slices.ContainsFunc(st.partitions, func(p *partition) bool { return p.End > p.Start || len(p.inFlight) > 0 })
}

func (l *Log) redefine(ctx context.Context, s *state, d definition, next Stream, dryRun bool) (*command, error) {
	if least := max(d.Partitions, 1); next.Partitions < least {
		return nil, fmt.Errorf("%w: stream %q needs at least %d", ErrInvalidPartitions, d.Name, least)
	}
	if int(next.Partitions-d.Partitions) > MaxPartitions-s.partitions {
		return nil, fmt.Errorf("%w: all streams together may have %d, and already have %d", ErrInvalidPartitions, MaxPartitions, s.partitions)
	}
	owner := s.owner(partitionTable, d.Name)
	growth := next.Partitions - d.Partitions
	if token := tenant.FromContext(ctx); d.Partitions == 0 || growth > 0 && owner == "" && token != "" {
		owner = token
		growth = next.Partitions
	}
	if err := s.usageOf(partitionTable).Admit(l.fixedLimit(partitionTable), owner, int64(growth)); err != nil {
		return nil, fmt.Errorf("%w: %w; use fewer partitions, or delete streams", ErrInvalidPartitions, err)
	}
	if err := cmp.Or(next.Config.Validate(), l.checkPromises(d.Config, next.Config), l.checkExport(s, d, next.Config)); err != nil || dryRun {
		return nil, err
	}
	l.setStreamOwnerLocked(d.Name, owner)
	d.Partitions = next.Partitions
	d.Config = next.Config
	return &command{Define: &d}, nil
}

// Delete deletes a stream, with its records and the offsets of its consumers. It matches both the name and the ID.
// It waits until the stream has no [Hold], or returns [ErrHeld].
func (l *Log) Delete(ctx context.Context, target Stream) error {
	return l.executeUnheld(ctx, func(s *state) (*command, error) {
		st, err := s.matching(target)
		if err != nil {
			return nil, err
		}
		if len(st.holds) > 0 {
			l.refuseHoldsLocked(st)
			return nil, s.heldError(st.partitions[0], math.MaxInt64)
		}
		l.setStreamOwnerLocked(st.Name, "")
		return &command{Delete: st.Number}, nil
	})
}

// DeleteRecords atomically deletes the records before an offset in each of some partitions. It waits until no [Hold] keeps
// them, or returns [ErrHeld].
func (l *Log) DeleteRecords(ctx context.Context, before map[Partition]int64) error {
	if len(before) == 0 {
		return nil
	}
	return l.executeUnheld(ctx, func(s *state) (*command, error) {
		c := new(command)
		for name, offset := range before {
			_, p, err := s.lookup(name)
			if err != nil {
				return nil, err
			}
			if offset > p.End {
				return nil, fmt.Errorf("%w: %s ends at offset %d", ErrOutOfRange, name, p.End)
			}
			if exported := s.exportedEnd(p); offset > max(exported, p.Start) {
				return nil, fmt.Errorf("%w: %s has been exported only up to offset %d; wait for the export, or unset %s",
					ErrConflict, name, exported, IcebergLocation)
			}
			c.Trim = append(c.Trim, trim{Partition: p.id, Start: offset})
		}
		var held error
		for _, t := range c.Trim {
			held = cmp.Or(held, s.checkTruncation(s.partition(t.Partition), t.Start))
		}
		return c, held
	})
}

// Range holds the offsets of a partition's records: from Start to End, excluding End.
type Range struct{ Start, End int64 }

// Lag returns the number of records from a committed offset on. A negative offset means that none is committed.
func (r Range) Lag(committed int64) int64 {
	if committed < 0 {
		return 0
	}
	return max(r.End-max(committed, r.Start), 0)
}

// Range returns the offsets of a partition.
func (l *Log) Range(of Partition) (Range, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookup(of)
	if err != nil {
		return Range{}, err
	}
	return Range{p.Start, p.End}, nil
}

// Size estimates the stored size of a partition's records in bytes. It is 0 for an unknown partition.
func (l *Log) Size(of Partition) (size int64) {
	l.inspect(func(s *state) {
		if _, p, err := s.lookup(of); err == nil {
			for i := range p.spans {
				size += p.spans[i].bytesFrom(p.Start)
			}
		}
	})
	return size
}
