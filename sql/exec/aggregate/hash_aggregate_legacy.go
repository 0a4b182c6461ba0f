package aggregate

import (
	"encoding/binary"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
)

// hashAggregateStates are the groups and distinct values that earlier releases stored, and the input log.
var hashAggregateStates = []graph.State{{Name: "groups", Kind: "value", Key: "string", Value: "exec.group"},
	{Name: "once", Kind: "value", Key: "string", Value: "uint64"}, recordstore.InputLogState}

// legacyGroups reads the state in which earlier releases stored a bounded aggregation.
type legacyGroups struct {
	groups *state.Untyped
	// counted has the bits of distinct values, by the key of their group and by their name.
	counted *state.Untyped
}

// legacyGroup is the stored form of a group. Shown is the spelling of its key.
type legacyGroup struct {
	Shown string
	Parts []eval.Partial
}

// emittedKey is the key under which an operator records that it has emitted its one row for an empty grouping set. No
// encoded key is equal to it.
const emittedKey = "sent"

func (l *legacyGroups) open(ctx *operator.Context) (err error) {
	text, named := reflect.TypeFor[string](), func(name string) state.Descriptor {
		return state.Descriptor{Operator: ctx.Operator, Name: name}
	}
	l.groups, err = state.NewUntyped(ctx.State, named("groups"), text, reflect.TypeFor[struct{}](), reflect.TypeFor[legacyGroup]())
	if err != nil {
		return err
	}
	l.counted, err = state.NewUntyped(ctx.State, named("once"), text, text, reflect.TypeFor[uint64]())
	return err
}

// migrate moves the state into a log.
func (l *legacyGroups) migrate(log *recordstore.InputLog, aggregates int, global bool) {
	var row []byte
	add := func(h flow.Hash, key string) {
		log.Append(0, []rowenc.Encoded{{Key: key, Row: rowenc.Lent(row)}}, []flow.Hash{h})
	}
	l.groups.Empty(false, func(h flow.Hash, k, _, v unsafe.Pointer) {
		key, g := *(*string)(k), (*legacyGroup)(v)
		if global && key == emittedKey {
			log.MarkFinished()
		}
		if len(g.Parts) != aggregates || global && key == emittedKey {
			return
		}
		row = rowenc.AppendText(row[:0], g.Shown)
		for j := range g.Parts {
			row = g.Parts[j].Append(row)
		}
		add(h, key)
	})
	l.counted.Empty(false, func(h flow.Hash, key, name, bits unsafe.Pointer) {
		row = appendCounted(rowenc.AppendText(row[:0], ""), aggregates, *(*string)(name), *(*uint64)(bits))
		add(h, *(*string)(key))
	})
}

// appendCounted appends the partial results of a record that marks one value as counted.
func appendCounted(b []byte, aggregates int, name string, bits uint64) []byte {
	owner := int(name[0]) | int(name[1])<<8
	for j := range aggregates {
		var p eval.Partial
		if j == owner {
			p.Rows = countedValue
			p.Values = []string{string(binary.AppendUvarint(nil, bits)) + name}
		}
		b = p.Append(b)
	}
	return b
}
