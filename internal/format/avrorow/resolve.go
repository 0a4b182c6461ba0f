package avrorow

import (
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// resolution makes a record of the writer's schema look like that of the reader's.
type resolution struct {
	keys     []string // replace [node.keys]
	defaults string   // the members that the writer lacks, each after a comma
}

// resolve pairs the nested records of a writer's type with those of a reader's.
func (r *reader) resolve(written, wanted *node) {
	switch {
	case written.wire == union:
		for _, branch := range written.children {
			r.resolve(branch, wanted)
		}
	case wanted.wire == union:
		if _, branch := wanted.choose(nil, func(n *node) bool { return n.wire == written.wire && (!wanted.tagged || n.name == written.name) }); branch != nil {
			r.resolve(written, branch)
		}
	case written == wanted, written.wire != wanted.wire, r.resolved[written] != nil:
	case written.wire == array, written.wire == mapping:
		r.resolve(written.children[0], wanted.children[0])
	case written.wire == record && len(written.fields) > 0:
		r.resolveRecord(written, wanted)
	}
}

func (r *reader) resolveRecord(written, wanted *node) {
	result := &resolution{keys: slices.Clone(written.keys)}
	r.resolved[written] = result
	for i, f := range wanted.fields {
		at := slices.Index(written.names, f.Name)
		if at < 0 {
			at = written.renamed(f.Name, f.Aliases)
		}
		if at >= 0 {
			result.keys[at] = wanted.keys[i]
			r.resolve(written.children[at], wanted.children[i])
		} else if value, ok := defaultOf(&f); ok {
			r.reset(value)
			result.defaults += string(r.appendJSON([]byte(","+wanted.keys[i]), wanted.children[i]))
		}
	}
}

// renamed returns the index of the field that one of the two schemas declares as an alias of a reader's field, or -1.
func (n *node) renamed(name string, aliases []string) int {
	return slices.IndexFunc(n.fields, func(f avro.SchemaField) bool {
		return slices.Contains(aliases, f.Name) || slices.ContainsFunc(f.Aliases, func(a string) bool { return strings.EqualFold(a, name) })
	})
}
