package queryable

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
)

// Layout converts the keys and entries of a state that stores encoded rows, as SQL operators do, to and from JSON.
type Layout interface {
	// Describe replaces the types in info with the state's columns.
	Describe(info *api.StateInfo)
	// EncodeKey returns the stored form of a key that is written as JSON, or as the bare value of a single column.
	EncodeKey(text string) ([]byte, error)
	// Entry decodes a stored entry. part is its map key or namespace, and is empty if it has none. Fields of
	// the result that have no columns are nil.
	Entry(key, part, value []byte) (api.StateEntry, error)
}

// Layouts parses the Layout field of a graph.State.
type Layouts func(layout string) (Layout, error)

// WithLayouts makes the job decode the states that declare a layout. Call it before the first lookup.
func (j *Job) WithLayouts(parse Layouts) *Job {
	j.layouts = parse
	return j
}

// applyLayouts sets the layout of each state. A state whose layout this release cannot parse is shown as it is stored.
func (t *Table) applyLayouts(parse Layouts) {
	for _, k := range t.States {
		if parse == nil || k.Layout == "" {
			continue
		}
		if l, err := parse(k.Layout); err == nil {
			k.layout = l
		}
	}
}

// encodeKey returns the stored form of a key in JSON.
func (k *Known) encodeKey(text []byte) ([]byte, error) {
	if k.layout != nil {
		return k.layout.EncodeKey(string(text))
	}
	return k.key.encode(text)
}

// encodeKeyWord is encodeKey for a key that a user has typed, in which a string needs no quotes.
func (k *Known) encodeKeyWord(word string) ([]byte, error) {
	if k.layout != nil {
		return k.layout.EncodeKey(word)
	}
	return k.key.encodeWord(word)
}

// showColumns replaces those parts of an entry for which the state's layout has columns.
func (k *Known) showColumns(to *api.StateEntry, key, part, value []byte) error {
	columns, err := k.layout.Entry(key, part, value)
	to.Key = columns.Key
	if columns.MapKey != nil {
		to.MapKey = columns.MapKey
	}
	if columns.Value != nil {
		to.Value = columns.Value
	}
	return err
}

func errWholeKeys(k *Known) error {
	return api.Errorf(api.CodeInvalid, "state %s belongs to a SQL operator, and can be read only by whole keys", k.id()).
		WithHint("look up a key, or scan the state without a range")
}

// LayoutOf returns the layout that a graph declares for a state, and the kind of its operator. Both are empty for a state
// without a layout.
func LayoutOf(g *graph.Graph, d state.Descriptor) (layout, operatorKind string) {
	if g == nil {
		return "", ""
	}
	if o := g.Operator(d.Operator); o != nil {
		for _, s := range o.States {
			if s.Name == d.Name && s.Layout != "" {
				return s.Layout, o.Kind
			}
		}
	}
	return "", ""
}

// resultState is the state that holds the result of a SQL aggregation. The operator's other states are auxiliary.
const resultState = "running"
