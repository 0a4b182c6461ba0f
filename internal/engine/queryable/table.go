package queryable

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/state"
)

// Table is what a caller knows of one attempt of a job.
type Table struct {
	Attempt        uint64
	MaxParallelism int
	made           time.Time
	found          sync.Map // *Known by the names that were asked for
	partial        bool     // executors that have tasks have not told of their states
	// States can be asked for. They are in the order of operators and names.
	States []*Known
}

// Known is a state with where it is and what its entries are.
type Known struct {
	State
	OperatorName string
	Types        state.Schema
	// Told is the types as package client reads them, and Sum tells them from others.
	Told []byte
	Sum  string

	places []string // the executors of its tasks, by subtask
	key    *keyType
	part   *keyType // nil where there is none
	keys   *codec.JSON
	parts  *codec.JSON
	values *codec.JSON
	layout Layout // nil unless the state stores encoded rows
}

// newTable puts together what executors tell, who have the addresses at. All are of one attempt.
func newTable(attempt uint64, at []string, plans []*Plan) (*Table, error) {
	t := &Table{Attempt: attempt, MaxParallelism: plans[0].MaxParallelism, made: time.Now()}
	if t.MaxParallelism < 1 || t.MaxParallelism > flow.MaxMaxParallelism {
		return nil, fmt.Errorf("%w: it reports %d key groups", ErrProtocol, t.MaxParallelism)
	}
	for i, p := range plans {
		for _, c := range p.Chains {
			t.partial = t.partial || slices.ContainsFunc(c.Places, func(place string) bool { return place != "" && !slices.Contains(at, place) })
		}
		for _, s := range p.States {
			if slices.ContainsFunc(t.States, func(k *Known) bool { return k.Operator == s.Operator && k.Name == s.Name }) {
				continue
			}
			c := slices.IndexFunc(p.Chains, func(c Chain) bool { return c.ID == s.Chain })
			if c < 0 {
				return nil, fmt.Errorf("%w: state %q belongs to the chain %q, which it does not report", ErrProtocol, s.Name, s.Chain)
			}
			k, err := known(s, &p.Chains[c], at[i])
			if err != nil {
				return nil, err
			}
			t.States = append(t.States, k)
		}
	}
	slices.SortFunc(t.States, func(a, b *Known) int { return strings.Compare(a.id(), b.id()) })
	return t, nil
}

// known reads the types of a state. The executor that tells of it has the address at.
func known(s State, c *Chain, at string) (*Known, error) {
	k := &Known{State: s, places: slices.Clone(c.Places)}
	for i, p := range k.places {
		if p == "" {
			k.places[i] = at
		}
	}
	for _, o := range c.Operators {
		if o[0] == s.Operator {
			k.OperatorName = o[1]
		}
	}
	err := json.Unmarshal(s.Schema, &k.Types)
	if err == nil {
		k.keys, err = codec.NewJSON(k.Types.Key, codec.JSONPlain)
	}
	k.key = newKeyType(k.Types.Key)
	if k.Types.Parted() {
		var perr error
		k.parts, perr = codec.NewJSON(k.Types.Namespace, codec.JSONPlain)
		k.part = newKeyType(k.Types.Namespace)
		err = errors.Join(err, perr)
	}
	if err == nil {
		plain, _ := k.Types.Plain()
		k.values, err = codec.NewJSON(plain, codec.JSONPlain)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the types of state %q of %s: %w", ErrProtocol, s.Name, s.Operator, err)
	}
	var told struct{ Key, Part, Value codec.Schema }
	told.Key = k.Types.Key
	told.Value, _ = k.Types.Plain()
	if k.part != nil {
		told.Part = k.Types.Namespace
	}
	if k.Told, err = json.Marshal(told); err != nil {
		return nil, err
	}
	sum := fnv.New64a()
	_, _ = sum.Write(k.Told) // it never fails
	k.Sum = fmt.Sprintf("%016x", sum.Sum64())
	return k, nil
}

func (k *Known) id() string { return k.Operator + "/" + k.Name }

// Info is the state as people are told of it.
func (k *Known) Info() api.StateInfo {
	plain, _ := k.Types.Plain()
	i := api.StateInfo{State: k.id(), Operator: k.Operator, OperatorName: k.OperatorName, Name: k.Name, Kind: k.Types.Kind.String(),
		Key: k.Types.Key.String(), Value: plain.String(), Life: int64(k.Types.Life)}
	switch {
	case k.part == nil:
	case k.Types.Kind == state.KindMap:
		i.MapKey = k.Types.Namespace.String()
	default:
		i.Namespace = k.Types.Namespace.String()
	}
	if k.layout != nil {
		k.layout.Describe(&i)
	}
	return i
}

// Find finds a state as users name it; see [Choose].
func (t *Table) Find(name string) (*Known, error) {
	if k, ok := t.found.Load(name); ok {
		return k.(*Known), nil
	}
	names := make([]Name, len(t.States))
	for i, k := range t.States {
		names[i] = Name{Operator: k.Operator, OperatorName: k.OperatorName, OperatorKind: k.OperatorKind, State: k.Name}
	}
	i, err := Choose(names, name)
	if err != nil {
		return nil, err
	}
	t.found.Store(name, t.States[i]) // each state has a few
	return t.States[i], nil
}

// Name is what a state goes by.
type Name struct {
	Operator, OperatorName, State string
	OperatorKind                  string // only of a SQL operator
}

// namesOperator reports whether name stands for the state's operator.
func (n Name) namesOperator(name string) bool {
	return n.Operator == name || n.OperatorName == name || n.OperatorKind != "" && n.OperatorKind == name
}

// String is the whole of it.
func (n Name) String() string { return n.Operator + "/" + n.State }

// Choose finds a state as users name it: by OPERATOR/NAME, or either of them where no other state has it. Operators go
// by their ids and names, and SQL operators also by their kinds.
func Choose(all []Name, name string) (int, error) {
	for _, has := range []func(Name) bool{
		func(n Name) bool { return n.String() == name },
		func(n Name) bool { return n.OperatorName+"/"+n.State == name },
		func(n Name) bool { return n.OperatorKind != "" && n.OperatorKind+"/"+n.State == name },
		func(n Name) bool { return n.OperatorKind != "" && n.State == resultState && n.namesOperator(name) },
		func(n Name) bool { return n.namesOperator(name) },
		func(n Name) bool { return n.State == name },
	} {
		var found []Name
		at := 0
		for i, n := range all {
			if has(n) {
				found = append(found, n)
				at = i
			}
		}
		switch {
		case len(found) == 1:
			return at, nil
		case len(found) > 1:
			return 0, api.Errorf(api.CodeInvalid, "%q matches several states: %s", name, list(found)).WithHint("write the state as OPERATOR/NAME")
		}
	}
	if len(all) == 0 {
		return 0, api.Errorf(api.CodeNotFound, "the job has no keyed state")
	}
	return 0, api.Errorf(api.CodeNotFound, "the job has no state %q; it has %s", name, list(all))
}

func list(all []Name) string {
	const most = 20
	var names []string
	for _, n := range all[:min(len(all), most)] {
		names = append(names, n.String())
	}
	if len(all) > most {
		names = append(names, fmt.Sprintf("and %d more", len(all)-most))
	}
	return strings.Join(names, ", ")
}

// Keys are what one state is asked for, as it is stored.
type Keys struct {
	Of    *Known
	Keys  [][]byte
	Parts [][]byte // of Keys, or none
}

// routed is a request for one executor, with where its keys stand among all that was asked.
type routed struct {
	at   string
	gets []Get
	from []origin // of gets
}

// origin says of a Get of which Keys it is, and which keys of theirs it has.
type origin struct {
	keys    int
	numbers []int
}

// route says which executor is asked for what. strays are keys of which an executor has said the key group: by
// number of Keys and of the key in it.
func (t *Table) route(all []Keys, strays map[[2]int]int) []*routed {
	var out []*routed
	for i := range all {
		k := &all[i]
		bySubtask := make([]*Get, len(k.Of.places))
		numbers := make([][]int, len(k.Of.places))
		for j, key := range k.Keys {
			group, told := strays[[2]int{i, j}]
			if !told {
				if h, ok := k.Of.key.hashOf(key); ok {
					group = int(flow.KeyGroupOf(h, t.MaxParallelism))
				}
			}
			s := flow.SubtaskOf(flow.KeyGroup(group), t.MaxParallelism, len(k.Of.places))
			if bySubtask[s] == nil {
				bySubtask[s] = &Get{Chain: k.Of.Chain, Subtask: s, Operator: k.Of.Operator, Name: k.Of.Name}
			}
			g := bySubtask[s]
			g.Keys = append(g.Keys, key)
			if len(k.Parts) > 0 {
				g.Parts = append(g.Parts, k.Parts[j])
			}
			numbers[s] = append(numbers[s], j)
		}
		for s, g := range bySubtask {
			if g == nil {
				continue
			}
			at := k.Of.places[s]
			r := slices.IndexFunc(out, func(r *routed) bool { return r.at == at })
			if r < 0 {
				r = len(out)
				out = append(out, &routed{at: at})
			}
			out[r].gets = append(out[r].gets, *g)
			out[r].from = append(out[r].from, origin{i, numbers[s]})
		}
	}
	return out
}
