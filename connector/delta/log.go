package delta

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
)

// version is a commit's number; the first one is 0.
type version = int64

// state is a table as of a version: the sum of its commits.
type state struct {
	version  version
	protocol protocol
	metaData metaData
	files    map[string]add // by path
	txns     map[string]txn
	removed  map[string]remove // for as long as readers of older versions may want the files
}

// apply adds a commit's actions.
func (s *state) apply(actions []action) {
	for _, a := range actions {
		switch {
		case a.Protocol != nil:
			s.protocol = *a.Protocol
		case a.MetaData != nil:
			s.metaData = *a.MetaData
		case a.Add != nil:
			s.files[a.Add.Path] = *a.Add
			delete(s.removed, a.Add.Path)
		case a.Remove != nil:
			delete(s.files, a.Remove.Path)
			s.removed[a.Remove.Path] = *a.Remove
		case a.Txn != nil:
			s.txns[a.Txn.AppID] = *a.Txn
		}
	}
}

// ordered are the files, the oldest first.
func (s *state) ordered() []add {
	return slices.SortedFunc(maps.Values(s.files), func(a, b add) int {
		if a.ModificationTime != b.ModificationTime {
			return int(min(max(a.ModificationTime-b.ModificationTime, -1), 1))
		}
		return strings.Compare(a.Path, b.Path)
	})
}

// ErrNoTable is wrapped by the error for a location that contains no table.
var ErrNoTable = errors.New("there is no Delta table")

// log reads and writes the log of one table.
type log struct {
	lake.Store
	root string // what the paths of files begin with
	at   string // where the table is, for messages
}

const logFolder = "_delta_log"

func open(ctx context.Context, location string) (*log, error) {
	st, root, err := lake.Open(ctx, location)
	if err != nil {
		return nil, fmt.Errorf("delta: %w", err)
	}
	return &log{st, root, root}, nil
}

// entry is the path of a file of the log.
func (l *log) entry(name string) string { return l.root + "/" + logFolder + "/" + name }

func commitName(v version) string { return fmt.Sprintf("%020d.json", v) }

// commit reads the actions of a version; fs.ErrNotExist if it is not there.
func (l *log) commit(ctx context.Context, v version) ([]action, error) {
	data, err := l.Read(ctx, l.entry(commitName(v)))
	if err != nil {
		return nil, fmt.Errorf("delta: reading version %d of %s: %w", v, l.at, err)
	}
	return parse(data, v, l.at)
}

func parse(data []byte, v version, at string) ([]action, error) {
	var actions []action
	d := json.NewDecoder(bytes.NewReader(data))
	for d.More() {
		var a action
		if err := d.Decode(&a); err != nil {
			return nil, fmt.Errorf("delta: version %d of %s cannot be read: %w", v, at, err)
		}
		if a.Add != nil && len(a.Add.DeletionVector) > 0 && string(a.Add.DeletionVector) != "null" {
			return nil, fmt.Errorf("delta: version %d of %s: %w: deletionVectors", v, at, ErrUnsupported)
		}
		actions = append(actions, a)
	}
	return actions, nil
}

// newest asks for the newest version.
const newest version = -1

// load is the table as of a version or, where that is newest and until is set, as it was then.
func (l *log) load(ctx context.Context, v version, until time.Time) (*state, error) {
	all, err := l.List(ctx, l.root+"/"+logFolder)
	if err != nil {
		return nil, fmt.Errorf("delta: listing the log of %s: %w", l.at, err)
	}
	commits, checkpoints := map[version]bool{}, map[version][]string{}
	first, last := newest, newest
	for _, e := range all {
		n, kind, ok := nameOf(e.Name)
		switch {
		case !ok || v != newest && n > v:
		case kind == "json":
			if !until.IsZero() && e.Modified.After(until) {
				continue
			}
			if commits[n] = true; first == newest {
				first = n
			}
			last = max(last, n)
		default:
			checkpoints[n] = append(checkpoints[n], e.Name)
		}
	}
	if last == newest && len(checkpoints) == 0 {
		if !until.IsZero() && len(all) > 0 {
			return nil, fmt.Errorf("delta: %s has no version at or before %s: the table was created later, or its log was cleaned up", l.at, until.Format(time.RFC3339))
		}
		return nil, fmt.Errorf("delta: %w at %s", ErrNoTable, l.at)
	}
	s := &state{version: newest, files: map[string]add{}, txns: map[string]txn{}, removed: map[string]remove{}}
	for _, n := range slices.Backward(slices.Sorted(maps.Keys(checkpoints))) {
		if !until.IsZero() && n > last || !complete(checkpoints[n]) {
			continue
		}
		for _, name := range checkpoints[n] {
			if err := l.checkpoint(ctx, name, s); err != nil {
				return nil, err
			}
		}
		s.version = n
		break
	}
	for n := s.version + 1; n <= max(last, v); n++ {
		if !commits[n] {
			return nil, fmt.Errorf("delta: %s has no version %d: its log has the versions from %d to %d; request one of those", l.at, n, first, last)
		}
		actions, err := l.commit(ctx, n)
		if err != nil {
			return nil, err
		}
		s.apply(actions)
		s.version = n
	}
	if s.metaData.SchemaString == "" {
		return nil, fmt.Errorf("delta: the log of %s contains no schema for the table up to version %d", l.at, s.version)
	}
	return s, nil
}

// nameOf reads the name of a log's entry: 00000000000000000010.json, 00000000000000000010.checkpoint.parquet, or one with
// .checkpoint.0000000001.0000000003.parquet for parts.
func nameOf(name string) (v version, kind string, ok bool) {
	number, kind, _ := strings.Cut(name, ".")
	if len(number) != 20 || strings.Trim(number, "0123456789") != "" {
		return 0, "", false
	}
	if _, err := fmt.Sscanf(number, "%d", &v); err != nil {
		return 0, "", false
	}
	return v, kind, kind == "json" || strings.HasPrefix(kind, "checkpoint.") && strings.HasSuffix(kind, ".parquet")
}

// complete reports whether all parts of a checkpoint are there.
func complete(names []string) bool {
	_, kind, _ := nameOf(names[0])
	var part, parts int
	if n, _ := fmt.Sscanf(kind, "checkpoint.%d.%d.parquet", &part, &parts); n == 2 {
		return len(names) == parts
	}
	return kind == "checkpoint.parquet"
}

// ErrConflict is wrapped by the error of a commit that conflicts with a commit of another writer.
var ErrConflict = errors.New("another writer has changed the table")

// append adds a commit behind a state, which it takes on to what others have committed meanwhile. check is asked about the state before each
// try, and may end it with done. Appends don't conflict with others' commits; what has changed in the schema, check finds.
func (l *log) append(ctx context.Context, s *state, check func(s *state) (actions []action, err error)) error {
	for {
		actions, err := check(s)
		if err != nil || actions == nil {
			return err
		}
		var b bytes.Buffer
		e := json.NewEncoder(&b)
		e.SetEscapeHTML(false)
		for _, a := range actions {
			if err := e.Encode(a); err != nil {
				return fmt.Errorf("delta: encoding a commit to %s: %w", l.at, err)
			}
		}
		next := s.version + 1
		there, err := lake.Offer(ctx, l, l.entry(commitName(next)), b.Bytes())
		if err != nil {
			return fmt.Errorf("delta: writing version %d of %s: %w", next, l.at, err)
		}
		ours := bytes.Equal(there, b.Bytes())
		if !ours {
			if actions, err = parse(there, next, l.at); err != nil {
				return err
			}
		}
		s.apply(actions)
		if s.version = next; ours {
			return nil
		}
	}
}
