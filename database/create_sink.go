package database

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// keyOption lists the primary key of a sink's target, where that is not the key of what the sink reads.
const keyOption = "primary-key"

func (r *resolver) createSink(ctx context.Context, s *parse.CreateSink) error {
	o, err := r.newObject(s.Place, metadata.Sink, s.Name, false, s.IfNotExists)
	if o == nil {
		return err
	}
	d, plan, err := r.defineQuery(ctx, s.Query, true)
	switch {
	case err != nil:
		return err
	case len(d.version.Inputs) == 0:
		return errorAt(s.Query.Place, "0A000", "a sink must read a table, a source or a materialized view").Instead("use INSERT INTO a table with a connector")
	case slices.ContainsFunc(plan.Operators, func(o *physical.Operator) bool { return o.Kind == physical.TemporalFilter }):
		return errorAt(s.Query.Place, "0A000", "the query of a sink cannot have a temporal filter").Instead("move it into a materialized view")
	}
	r.warnAboutInputs(&d.version, d.added)
	target := &metadata.Object{Name: o.Name}
	if s.Into != nil {
		target, err = r.find(s.Place, s.Into, metadata.External)
	} else if err = r.defineTarget(ctx, target, s, d, plan); needsColumnDefinition(err) {
		return withSinkRemedy(err)
	}
	if err != nil {
		return err
	}
	o.Version = d.version
	o.Options = target.Options
	o.Storage, o.Definition, o.Depends = r.d.newID(), target.Definition, slices.Concat(o.Depends, secretsIn(r.catalog, o.Options))
	if _, err := commitInterval(o); err != nil {
		return errorAt(s.Place, "22023", "%v", err)
	}
	catalog := r.catalog.Clone()
	if err := d.prerequisites()(catalog); err != nil {
		return err
	}
	if err := r.d.checkJob(ctx, r.snapshot, catalog, o); err != nil { // A target that only appends can still follow views that only append.
		o.AppendOnly = true
		if r.d.checkJob(ctx, r.snapshot, catalog, o) != nil {
			if s.Into == nil {
				return withSinkRemedy(err)
			}
			return jobError(inPhase(err, bindError))
		}
	}
	return r.build(o.Storage, both(d.prerequisites(), create(o)))
}

// defineTarget defines the table that a sink with options writes. It has the columns of the query, and its key if there are updates.
func (r *resolver) defineTarget(ctx context.Context, target *metadata.Object, s *parse.CreateSink, d *definition, plan *physical.Plan) (err error) {
	t := &parse.CreateTable{Place: s.Place, Name: []string{target.Name}}
	for _, c := range d.version.Columns {
		typ, err := parse.TypeNamed(c.Type.Declaration(), s.Place)
		t.Columns = append(t.Columns, parse.ColumnDefinition{Place: s.Place, Name: c.Name, Type: typ})
		if err != nil {
			return err
		}
	}
	var own []metadata.Option
	upserts := false
	for _, option := range s.Options {
		switch option.Key {
		case keyOption, "primary_key":
			key, err := r.substitute(option, func(list string) bool { return listsColumns(list, t) })
			if err != nil {
				return err
			}
			for name := range strings.SplitSeq(key, ",") {
				t.Key = append(t.Key, strings.TrimSpace(name))
			}
		case intervalOption:
			own = append(own, metadata.Option{Key: option.Key, Value: option.Value})
		default:
			upserts = upserts || option.Key == "connector" && strings.HasPrefix(option.Value, "upsert-")
			t.Options = append(t.Options, option)
		}
	}
	if t.Key == nil {
		if t.Key, err = r.keyOfUpdates(ctx, d, plan, upserts); err != nil {
			return err
		}
	}
	err = r.defineExternal(ctx, target, t)
	if err == nil && t.Key != nil && target.Option("stale-rows") == "" && r.d.driverOf(target).DeletesStaleRows {
		r.conn.notify("NOTICE", "00000", "rows that are already in the target remain, even if the query lacks their keys; "+
			"the option 'stale-rows' = 'delete' removes them")
	}
	target.Options = append(target.Options, own...)
	return err
}

// keyOfUpdates returns the names of a unique key of the query's result. Unless always is set, it returns nil if no row is ever retracted.
//
// A job is not told the key of a view, which may change. If the query reads a single view, it is therefore planned again with that key,
// which becomes the key of the definition, so that replacements of the view must preserve it.
func (r *resolver) keyOfUpdates(ctx context.Context, d *definition, plan *physical.Plan, always bool) (names []string, _ error) {
	sink, v := plan.Sinks()[0], &d.version
	if input := d.used[v.Inputs[0]]; len(v.Inputs) == 1 && input.Kind == metadata.MaterializedView {
		withKeys, err := (&resolver{d: r.d, snapshot: r.snapshot, catalog: r.catalog, appendOnly: true, viewKeys: true}).planOf(ctx, v)
		if err != nil {
			return nil, err
		}
		keyed := withKeys.Sinks()[0]
		if len(sink.UniqueKeys) == 0 && len(keyed.UniqueKeys) > 0 && (always || keyed.Retracting()) {
			v.Key = input.Key
			v.Unique = true
		}
		if len(sink.UniqueKeys) == 0 || !always && !keyed.Retracting() {
			sink = keyed
		}
	}
	if len(sink.UniqueKeys) > 0 && (always || sink.Retracting()) {
		for _, i := range sink.UniqueKeys[0] {
			names = append(names, v.Columns[i].Name)
		}
	}
	return names, nil
}

// needsColumnDefinition reports whether an error would be corrected in the column definitions of a table.
func needsColumnDefinition(err error) bool {
	code := flow.CodeOf(err)
	if e, ok := errors.AsType[*Error](err); ok {
		code = e.explanation().Code
	}
	return code == flow.CodeKeyRequired || code == flow.CodeUnsupportedType
}

// withSinkRemedy converts an error about the target of a sink with options, which has no column definitions.
func withSinkRemedy(err error) *Error {
	return wording{ownTarget: true}.reword(jobError(inPhase(err, bindError)))
}
