package streamlog

import (
	"cmp"
	"context"
	"errors"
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
	return l.catalogLocked()
}

func (l *Log) catalogLocked() *Catalog {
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

// Create creates a stream and returns it with its ID. With dryRun it only validates the request. It returns
// [ErrUnavailable] while a shard may still accept records for a deleted stream with the same name.
func (l *Log) Create(ctx context.Context, st Stream, dryRun bool) (Stream, error) {
	if err := ValidateName(st.Name); err != nil {
		return Stream{}, err
	}
	if l.o.Shard != Root {
		return createMethod.Call(ctx, l, Root, redefinition{New: st, DryRun: dryRun})
	}
	st.ID = uuid.New()
	l.awaitReusable(ctx, st.Name)
	return st, l.execute(ctx, func(s *state) (*command, error) {
		if s.byName[st.Name] != nil {
			return nil, fmt.Errorf("%w: %q", ErrExists, st.Name)
		}
		if err := l.checkReusableLocked(st.Name); err != nil {
			return nil, err
		}
		if IsInternalName(st.Name) {
			return nil, fmt.Errorf("%w %q: it is that of an internal topic of Kafka, which Weir does not have; choose another name", ErrInvalidName, st.Name)
		}
		return l.redefine(ctx, s, definition{Number: s.lastStream + 1, ID: st.ID, Name: st.Name}, st, dryRun)
	})
}

// Alter atomically changes a stream's settings or adds partitions. The function change must not use the log, and may be
// called again if the stream is spread. With dryRun Alter only validates the result.
func (l *Log) Alter(ctx context.Context, name string, dryRun bool, change func(*Stream) error) error {
	if l.o.Shard != Root {
		return l.forwardAlter(ctx, name, dryRun, change)
	}
	err := l.alter(ctx, name, dryRun, change, nil)
	if !errors.Is(err, errRangesNeeded) {
		return err
	}
	empty := true
	for _, r := range l.DescribeStream(ctx, l.Catalog().ByName[name]) {
		if r.Err != nil {
			return r.Err
		}
		empty = empty && r.Start == r.End
	}
	return l.alter(ctx, name, dryRun, change, &empty)
}

var errRangesNeeded = errors.New("the change depends on the records in other shards")

// alter returns errRangesNeeded if it must know whether the partitions of other shards are empty, and empty is nil.
func (l *Log) alter(ctx context.Context, name string, dryRun bool, change func(*Stream) error, empty *bool) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.named(name)
		if err != nil {
			return nil, err
		}
		next := st.describe()
		if err := change(&next); err != nil {
			return nil, err
		}
		// A mirror has the partitions of its source in any case.
		movesKeys := next.Partitions > st.Partitions && next.Config.HasPolicy("compact") && next.Config[MirrorSource] == ""
		if movesKeys && s.spread() && empty == nil {
			return nil, errRangesNeeded
		}
		if movesKeys && (st.hasLocalRecords() || empty != nil && !*empty) {
			return nil, fmt.Errorf("%w: stream %q is compacted, and more partitions would separate keys from their older records, which "+
				"could then never be replaced or deleted; copy it to a new stream with more partitions", ErrInvalidPartitions, name)
		}
		return l.redefine(ctx, s, st.definition, next, dryRun)
	})
}

func (st *stream) hasLocalRecords() bool {
	return slices.ContainsFunc(st.partitions, func(p *partition) bool { return !p.foreign && p.End > p.Start || len(p.inFlight) > 0 })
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
	if l.o.Shard != Root {
		_, err := deleteMethod.Call(ctx, l, Root, target)
		return err
	}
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
