package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/legacy"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// A checkpoint of version 1 holds no plan. This file recovers the plan that wrote it, from the file that weir sql wrote
// beside the checkpoints or by compiling the SQL as that version did, and verifies it against the checkpoint's graph.

// errVersion1Edited is the error for a checkpoint whose plan cannot be recovered.
var errVersion1Edited = flow.CodeStateUnusable.Wrap(
	errors.New("its checkpoint was written by an earlier release of Weir with different SQL, or by a Go program. "+
		"Run the job once with the SQL that wrote the checkpoint, and edit it afterwards"),
	flow.StartFresh.Remedy().Prefix("or "))

// version1Options compile SQL as version 1 did, with its operator ids.
func version1Options() compile.Options {
	return compile.Options{Rules: optimize.Options{Version1: true},
		Legacy: func(root logical.Node) (logical.Node, map[logical.Node]string, error) {
			return root, legacy.IDs(root), nil
		}}
}

// reconcileWithOlderRules handles an edit of a job that still has a plan of version 1. Newer optimizer rules may change
// what its operators store although the edit does not, so the SQL is compiled without them. The function returns nil
// unless that is better than the result with all rules.
func (q jobSQL) reconcileWithOlderRules(stored *version, o evolve.Options, withAll *evolve.Result) *evolve.Result {
	// Version 1 gave some queries another meaning, which only an edit that changes nothing may retain.
	if next, err := q.plan(version1Options()); err == nil {
		if r := evolve.Reconcile(stored.plan, next, o); r.Identical {
			return r
		}
	}
	return q.better(withAll, stored, compile.Options{Rules: optimize.Options{Conservative: true}}, o)
}

const olderSemanticsNote = "the job keeps the plan of the earlier release that started it, and lacks this release's changes to its " +
	"results, such as an advancing now() or ordered windows (see the changelog); to get them, start it with empty state (--fresh)"

// hasOlderSemantics reports whether a streaming job has a plan of version 1 that computes something else than a new job
// with its SQL would.
func (q jobSQL) hasOlderSemantics(v *version) bool {
	if !v.Version1 || !slices.ContainsFunc(v.plan.Operators, func(o *physical.Operator) bool { return o.Unbounded }) {
		return false
	}
	current, err := q.plan(compile.Options{Rules: optimize.Options{Conservative: true}})
	return err != nil || !evolve.Reconcile(v.plan, current, evolve.Options{}).Identical
}

// version1Job returns the version that wrote a checkpoint of weir sql.
func (n *Session) version1Job(ctx context.Context, q jobSQL, inserts []*parse.Insert, last *graph.Graph, o host.Options) (*version, error) {
	if len(inserts) > 1 {
		return nil, errVersion1Edited
	}
	data, err := readVersion1Plan(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("reading its plan: %w", err)
	}
	// The file was written asynchronously, so it may be missing or belong to other checkpoints.
	if v, err := n.decodeVersion1(ctx, data, inserts[0]); err == nil && n.wrote(ctx, v.plan, last) {
		return v, nil
	}
	p, err := q.plan(version1Options())
	if err != nil {
		return nil, err
	}
	if !n.wrote(ctx, p, last) {
		return nil, errVersion1Edited
	}
	return &version{evolve.Query{Digest: q.digest, Version1: true}, p}, nil
}

func readVersion1Plan(ctx context.Context, o host.Options) (data []byte, err error) {
	st, err := store.Open(ctx, o.State.Location)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	r, err := st.Get(ctx, "sql/"+url.PathEscape(string(o.Job)))
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	data, err = io.ReadAll(io.LimitReader(r, physical.MaxEncodedSize))
	return data, errors.Join(err, r.Close())
}

// decodeVersion1 converts a stored plan of version 1. That format lacks the definitions of the tables, so they are taken
// from the session.
func (n *Session) decodeVersion1(ctx context.Context, data []byte, insert *parse.Insert) (*version, error) {
	stored, err := legacy.Read(data)
	if err != nil {
		return nil, err
	}
	if err := stored.Resolve(func(t *parse.Table) (logical.Table, error) { return bind.Table(ctx, n, t) }); err != nil {
		return nil, err
	}
	target, err := n.targetTable(insert)
	if err != nil {
		return nil, err
	}
	sink, err := n.sinkOf(target)
	if err != nil {
		return nil, err
	}
	written := table.Schema{Columns: stored.Root.Columns()}
	for i, name := range target.Key {
		if sink.Key[i] = written.Find(name); sink.Key[i] < 0 {
			return nil, errVersion1Edited
		}
	}
	p, err := physical.Build([]physical.Output{{Node: stored.Root, Sink: sink}},
		physical.Options{Checkpoints: true, Legacy: func(node logical.Node) string { return stored.IDs[node] }})
	if err != nil {
		return nil, err
	}
	n.identify(p)
	return &version{evolve.Query{Digest: stored.Text, Version1: true}, p}, nil
}

// wrote reports whether a plan has the same stateful operators as a checkpoint's graph, and reads the same input.
func (n *Session) wrote(ctx context.Context, p *physical.Plan, last *graph.Graph) bool {
	var planned, stored []string
	for _, o := range last.Operators {
		if o.UserID {
			stored = append(stored, string(o.ID))
		}
	}
	sources := &graph.Graph{}
	for _, o := range p.Operators {
		if o.StateID != "" {
			planned = append(planned, o.StateID)
		}
		scan, ok := o.Node.(*logical.Scan)
		if !ok {
			continue
		}
		t, err := bind.Table(ctx, n, scan.From)
		if err != nil {
			return false
		}
		if t, ok := t.(connector.TableProvider); ok {
			info := t.Source(table.ScanRequest{}).Info()
			sources.Operators = append(sources.Operators, &graph.Operator{
				ID: flow.OperatorID(o.StateID), UserID: true, Kind: graph.KindSource, Attrs: info.Attrs, Unbounded: info.Unbounded})
		}
	}
	slices.Sort(planned)
	slices.Sort(stored)
	_, err := graph.Compare(last, sources, func(id flow.OperatorID) bool { return sources.Operator(id) != nil }, false)
	return err == nil && slices.Equal(planned, stored)
}
