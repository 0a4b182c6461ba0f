package plan

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"

	"github.com/weirflow/weir/table"
)

// Saved is a plan with the names by which its steps keep what they keep. A job goes on with it after an upgrade, whose planner may have made another one of the same
// text.
type Saved struct {
	Text  string // what tells the text from others
	Root  Node
	Names []string // in the order of walk
}

func init() {
	for name, v := range map[string]any{"scan": &Scan{}, "values": &Values{}, "filter": &Filter{}, "project": &Project{}, "group": &Group{}, "join": &Join{}, "union": &Union{},
		"sort": &Sort{}, "rank": &Rank{}, "windows": &Windows{}, "sessions": &Sessions{}, "over": &Over{}, "sets": &Sets{}, "each": &Each{}, "temporal": &Temporal{},
		"watermark": &Watermark{}, "leaders": &Leaders{}, "column": &Column{}, "const": &Const{}, "call": &Call{}, "case": &Case{}} {
		gob.RegisterName("weir."+name, v)
	}
}

// walk calls f for a node and all below it.
func walk(n Node, f func(Node)) {
	f(n)
	for _, in := range n.inputs() {
		walk(*in, f)
	}
}

// Save is the plan as bytes. A step that is not of those which last cannot be saved.
func (s *Streams) Save(text string, n Node) ([]byte, error) {
	saved, tables := Saved{Text: text, Root: n}, map[*Scan]Table{}
	walk(n, func(n Node) {
		saved.Names = append(saved.Names, s.Name(n))
		if scan, ok := n.(*Scan); ok { // its table is found again by its name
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
	s := &Saved{}
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(s); err != nil {
		return nil, fmt.Errorf("plan: reading a saved one: %w", err)
	}
	var err error
	walk(s.Root, func(n Node) {
		scan, ok := n.(*Scan)
		if !ok {
			return
		}
		if len(scan.Was) != len(scan.Of) {
			err = fmt.Errorf("plan: a saved one does not say what it reads of %s", scan.Name)
		}
		scan.Table, scan.Of = past{Columns: scan.Was}, nil
		for i := range scan.Was {
			scan.Of = append(scan.Of, i)
		}
	})
	return s, err
}

// Find finds the tables of the plan again. It refuses those whose columns are others by now: what was kept of their rows could not be read.
func (s *Saved) Find(ctx context.Context, c Catalog) (err error) {
	p := newPlanner(ctx, c)
	walk(s.Root, func(n Node) {
		scan, ok := n.(*Scan)
		if !ok || err != nil {
			return
		}
		var now Node
		if now, _, err = p.table(scan.From); err != nil {
			return
		}
		found := now.(*Scan).Table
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
			scan.Of[i] = at
		}
		scan.Table = found
	})
	return err
}

// Follow has the steps of a plan keep what those of a saved one have kept that are the same, whatever their names are by now. It returns those that begin anew.
func (s *Streams) Follow(n Node, last *Saved) (anew []string, err error) {
	was, err := StreamsOf(last.Root)
	if err != nil {
		return nil, err
	}
	i := 0
	walk(last.Root, func(n Node) {
		if i < len(last.Names) {
			s.names[was.prints[n]] = last.Names[i]
		}
		i++
	})
	walk(n, func(n Node) {
		switch n.(type) {
		case *Group, *Join, *Rank, *Over, *Sessions:
			if s.names[s.prints[n]] == "" {
				anew = append(anew, n.describe())
			}
		}
	})
	return anew, nil
}
