package legacy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"fmt"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Saved is a plan with the names by which its steps keep what they keep. A job goes on with it after an upgrade, whose planner may have made another one of the same
// text.
type Saved struct {
	Text  string // what tells the text from others
	Root  logical.Node
	Names []string // in the order of walk
}

func init() {
	for name, v := range map[string]any{"scan": &logical.Scan{}, "values": &logical.Values{}, "filter": &logical.Filter{}, "project": &logical.Project{}, "group": &logical.Aggregate{}, "join": &logical.Join{}, "union": &logical.Union{},
		"sort": &logical.Sort{}, "rank": &logical.Rank{}, "windows": &logical.TimeWindow{}, "sessions": &logical.SessionWindow{}, "over": &logical.Over{}, "sets": &logical.Expand{}, "each": &logical.ProjectSet{}, "temporal": &logical.TemporalJoin{},
		"watermark": &logical.Watermark{}, "leaders": &logical.ExtremumFilter{}, "column": &logical.Column{}, "const": &logical.Const{}, "call": &logical.Call{}, "case": &logical.Case{}} {
		gob.RegisterName("weir.current."+name, v)
	}
}

// Save is the plan as bytes. A step that is not of those which last cannot be saved.
func Save(ids map[logical.Node]string, text string, n logical.Node) ([]byte, error) {
	saved, tables := Saved{Text: text, Root: n}, map[*logical.Scan]logical.Table{}
	logical.Walk(n, func(n logical.Node) {
		saved.Names = append(saved.Names, ids[n])
		if scan, ok := n.(*logical.Scan); ok { // its table is found again by its name
			scan.Was = scan.Columns()
			tables[scan], scan.Table = scan.Table, nil
		}
	})
	defer func() {
		for scan, t := range tables {
			scan.Table = t
		}
	}()
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(&saved); err != nil {
		return nil, fmt.Errorf("plan: saving: %w", err)
	}
	return b.Bytes(), nil
}

// past is a table as it was when a plan was saved.
type past table.Schema

// Schema has the columns that were read.
func (t past) Schema() table.Schema { return table.Schema(t) }

// Load reads a plan that was saved. It can be compared with others: to be run it needs its tables, which Find finds.
func Load(data []byte) (*Saved, error) {
	if p, err := Read(data); err == nil {
		s := &Saved{Text: p.Text, Root: p.Root}
		logical.Walk(p.Root, func(n logical.Node) { s.Names = append(s.Names, p.IDs[n]) })
		return s, nil
	}
	s := &Saved{}
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(s); err != nil {
		return nil, fmt.Errorf("plan: reading a saved one: %w", err)
	}
	var err error
	logical.Walk(s.Root, func(n logical.Node) {
		scan, ok := n.(*logical.Scan)
		if !ok {
			return
		}
		if len(scan.Was) != len(scan.Projection) {
			err = fmt.Errorf("plan: a saved one does not say what it reads of %s", scan.Name)
		}
		scan.Table, scan.Projection = past{Columns: scan.Was}, nil
		for i := range scan.Was {
			scan.Projection = append(scan.Projection, i)
		}
	})
	return s, err
}

// Find finds the tables of the plan again. It refuses those whose columns are others by now: what was kept of their rows could not be read.
func (s *Saved) Find(ctx context.Context, c bind.Catalog) (err error) {
	logical.Walk(s.Root, func(n logical.Node) {
		scan, ok := n.(*logical.Scan)
		if !ok || err != nil {
			return
		}
		var found logical.Table
		if found, err = bind.Table(ctx, c, scan.From); err != nil {
			return
		}
		schema := found.Schema()
		for i, was := range scan.Was {
			at := schema.Find(was.Name)
			switch {
			case at < 0:
				err = fmt.Errorf("%s has no column %q any more", scan.Name, was.Name)
			case schema.Columns[at].Type.String() != was.Type.String():
				err = fmt.Errorf("the column %q of %s was of the type %s, and is of %s now", was.Name, scan.Name, was.Type, schema.Columns[at].Type)
			case schema.Columns[at].Optional && !was.Optional:
				err = fmt.Errorf("the column %q of %s had a value in each row, and may be NULL now", was.Name, scan.Name)
			}
			if err != nil {
				return
			}
			scan.Projection[i] = at
		}
		scan.Table = found
	})
	return err
}

// Follow returns the ids of a plan's nodes, which are those of the saved plan where the two agree, and the stateful nodes
// that start from empty state.
func Follow(n logical.Node, last *Saved) (ids map[logical.Node]string, reset []string) {
	was, names, i := IDs(last.Root), map[string]string{}, 0
	logical.Walk(last.Root, func(n logical.Node) {
		if i < len(last.Names) {
			names[was[n]] = last.Names[i]
		}
		i++
	})
	derived := IDs(n)
	ids = map[logical.Node]string{}
	logical.Walk(n, func(n logical.Node) {
		ids[n] = cmp.Or(names[derived[n]], derived[n])
		switch n.(type) {
		case *logical.Aggregate, *logical.Join, *logical.Rank, *logical.Over, *logical.SessionWindow:
			if names[derived[n]] == "" {
				reset = append(reset, n.Describe())
			}
		}
	})
	return ids, reset
}
