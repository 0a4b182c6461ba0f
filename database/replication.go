package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session"
)

// A replication is an object of the kind [metadata.Job]. It reads and writes only other systems, so it has no part in the epochs.

// replicationPrefix begins the names of the jobs of replications. Targets record a job's name, so it is unique to the database. It also
// differs from [database.jobPrefix], below which a release without replications would delete the checkpoints.
func (d *database) replicationPrefix() string { return "replication-" + d.unique + "-" }

func (r *resolver) createJob(ctx context.Context, s *parse.CreateJob) error {
	if r.d.server.o.Temporary {
		return errorAt(s.Place, "0A000", "REPLICATE needs checkpoints, which a temporary database does not keep").
			Instead("run it in a script of its own with weir sql --state, or on a server with weir sql --database weir")
	}
	resolved, depends, err := withCatalogs(r.catalog, s.Replicate)
	if err != nil {
		return err
	}
	target := cmp.Or(s.Replicate.To.Catalog, optionValue(resolved.To.Options, "connector"))
	o := &metadata.Object{ID: r.d.newID(), Kind: metadata.Job, Name: cmp.Or(s.Name, "replicate_to_"+strings.ReplaceAll(target, "-", "_"))}
	existing := r.catalog.Conflict(o)
	o.Definition = parse.Print(s.Replicate)
	if r.unlessExists(o, s.IfNotExists || s.Name == "" && existing != nil && existing.Definition == o.Definition) == nil {
		return nil
	}
	if existing != nil {
		if err := r.checkJobReplacement(s, existing, resolved); err != nil {
			return err
		}
		o.ID = existing.ID
		o.Comment = existing.Comment
	}
	o.Job = fmt.Sprint(o.ID)
	o.Ready = true
	o.Depends = depends
	statement, _, err := r.d.runnableReplication(r.catalog, o, resolved)
	if err != nil {
		return err
	}
	if err := r.querySession().InspectReplication(ctx, statement, existing != nil); err != nil {
		return err
	}
	when := "in the background"
	if r.d.server.o.Embedded {
		when = "only while the database is open"
	}
	r.conn.notify("NOTICE", "00000", "job %s runs %s; SHOW JOBS shows its state, and DROP JOB ends it", parse.QuoteName(o.Name), when)
	return r.edit(func(c *metadata.Catalog) error {
		if existing != nil && c.Get(o.ID) == nil {
			return errConcurrentDefinition
		}
		return create(o)(c)
	})
}

// checkJobReplacement returns an error unless a statement may continue from the checkpoints of an existing job.
func (r *resolver) checkJobReplacement(s *parse.CreateJob, existing *metadata.Object, next *parse.Replicate) error {
	name := parse.QuoteName(existing.Name)
	if !s.Replace {
		return errorAt(s.Place, "42710", "job %s already exists", name).
			Instead("change it with CREATE OR REPLACE JOB %s AS REPLICATE …, or add another with CREATE JOB name AS REPLICATE …", name)
	}
	current, err := resolvedReplication(r.catalog, existing)
	if err != nil {
		return err
	}
	same, err := session.CompareJobs(parse.Print(current), parse.Print(next))
	if err == nil && (!same.Source || !same.Sink || chosenSlot(endpointObject(current.From)) != chosenSlot(endpointObject(next.From)) ||
		optionValue(current.To.Options, "connector") != optionValue(next.To.Options, "connector")) {
		return errorAt(s.Place, "0A000", "job %s cannot continue from its position with another source, slot or target", name).
			Instead("run DROP JOB %s first, or choose another name", name)
	}
	return err
}

func optionValue(options []parse.Option, key string) string {
	return (&metadata.Object{Options: storedOptions(options)}).Option(key)
}

func storedOptions(options []parse.Option) (stored []metadata.Option) {
	for _, o := range options {
		stored = append(stored, metadata.Option{Key: o.Key, Value: o.Value})
	}
	return stored
}

// withCatalogs returns a statement that has the options of its catalogs, and the catalogs and secrets that it needs.
func withCatalogs(c *metadata.Catalog, s *parse.Replicate) (_ *parse.Replicate, depends []metadata.ID, _ error) {
	resolved := *s
	for _, e := range []*parse.Endpoint{&resolved.From, &resolved.To} {
		if e.Catalog == "" {
			continue
		}
		named := c.Named(metadata.ExternalCatalog, e.Catalog)
		if named == nil {
			return nil, nil, errorAt(e.Place, "42704", "catalog %q does not exist", e.Catalog).
				Instead("define it with CREATE CATALOG, or write its options in parentheses")
		}
		defaults := parsedOptions(e.Place, named.Options)
		for i := range defaults {
			if defaults[i].Key == "type" { // as in Flink
				defaults[i].Key = "connector"
			}
		}
		e.Options = catalog.WithOptions(&parse.CreateTable{Options: defaults}, e.Options).Options
		e.Catalog = ""
		depends = append(depends, named.ID)
	}
	secrets := secretsIn(c, storedOptions(slices.Concat(resolved.From.Options, resolved.To.Options, resolved.Options)))
	return &resolved, append(slices.Compact(depends), secrets...), nil
}

func storedReplication(o *metadata.Object) (*parse.Replicate, error) {
	parsed, err := parse.Parse(o.Definition)
	if err != nil {
		return nil, fmt.Errorf("the stored definition of %s: %w", o.Name, err)
	}
	return parsed[0].(*parse.Replicate), nil
}

func resolvedReplication(c *metadata.Catalog, o *metadata.Object) (*parse.Replicate, error) {
	s, err := storedReplication(o)
	if err == nil {
		s, _, err = withCatalogs(c, s)
	}
	return s, err
}

// shownReplication returns the statement of a job without passwords.
func shownReplication(o *metadata.Object) (string, error) {
	s, err := storedReplication(o)
	if err != nil {
		return "", err
	}
	for _, options := range [][]parse.Option{s.From.Options, s.To.Options, s.Options} {
		for i, option := range options {
			options[i].Value = shownValue(option.Key, option.Value)
		}
	}
	return parse.Print(s), nil
}

// endpointObject returns a CDC source with the connection of an endpoint.
func endpointObject(e parse.Endpoint) *metadata.Object {
	connector := strings.TrimSuffix(optionValue(e.Options, "connector"), "-cdc") + "-cdc"
	t := catalog.WithOptions(&parse.CreateTable{Options: e.Options}, []parse.Option{{Key: "connector", Value: connector}})
	return &metadata.Object{Kind: metadata.Source, Options: storedOptions(t.Options)}
}

// asSource returns a replication as a CDC source, because their slots are named and dropped alike. It returns any other object as it is.
func asSource(c *metadata.Catalog, o *metadata.Object) *metadata.Object {
	if o.Kind != metadata.Job {
		return o
	}
	s, err := resolvedReplication(c, o)
	if err != nil { // Its worker has reported that.
		return o
	}
	source := endpointObject(s.From)
	source.Name = o.Name
	source.Job = o.Job
	return source
}

// runnableReplication returns a resolved statement as a session runs it, and its checkpoint interval.
func (d *database) runnableReplication(c *metadata.Catalog, o *metadata.Object, resolved *parse.Replicate) (*parse.Replicate, time.Duration, error) {
	interval, err := commitInterval(&metadata.Object{Options: storedOptions(resolved.Options)})
	if err != nil {
		return nil, 0, errorAt(resolved.Place, "22023", "%v", err)
	}
	s := *resolved
	s.Options = nil
	for _, option := range resolved.Options {
		if option.Key != intervalOption {
			s.Options = append(s.Options, option)
		}
	}
	if source := asSource(c, o); hasSlot(source) && chosenSlot(source) == "" {
		s.From.Options = append(slices.Clip(s.From.Options), parse.Option{Place: s.From.Place, Key: "slot", Value: d.slotOf(source)})
	}
	return &s, interval, nil
}

// replicate runs the job of a replication once.
func (w *worker) replicate() (err error) {
	defer recoverAs(&err)
	s, err := resolvedReplication(w.catalog, w.object)
	if err != nil {
		return err
	}
	options := w.jobOptions(false)
	if s, options.Interval, err = w.d.runnableReplication(w.catalog, w.object, s); err != nil {
		return err
	}
	n, err := (&resolver{d: w.d, catalog: w.catalog, detached: true}).session("", 1, false)
	if err != nil {
		return err
	}
	prepared, err := n.PrepareJob(w.ctx, parse.Print(s), options)
	if err != nil {
		return err
	}
	job := &dataflow.Job{Checkpointed: func(complete bool) {
		if complete {
			w.setFailing(nil)
		}
	}}
	if err := job.Start(w.ctx, w.d.server.o.Host, prepared.Plan, w.monitored(n, prepared.Plan, options)); err != nil {
		return n.Mask(err)
	}
	<-job.Done()
	job.Close()
	return n.Mask(job.Err())
}

// replicationStatus returns what SHOW JOBS says of a replication.
func (d *database) replicationStatus(o *metadata.Object) (state, detail string) {
	if failing := cmp.Or(d.workerOf(&o.Version), &worker{}).failing.Load(); failing != nil {
		return "retrying", failing.err.Error()
	}
	m := d.monitorOf(o)
	m.registry.MeasureBacklogs()
	stats, _ := m.sum()
	detail = cmp.Or(blockedTables(stats.CDC), m.shown(m.warning.Load()))
	switch {
	case stats.CDC == nil:
		return "starting", detail
	case stats.CDC.SnapshotTables > 0:
		return "running", cmp.Or(detail, fmt.Sprintf("%d of %d tables are being loaded", stats.CDC.SnapshotTables, stats.CDC.Tables))
	}
	return "running", detail
}

// blockedTables returns a warning if a replication cannot copy some of its tables.
func blockedTables(stats *api.CDCStats) string {
	if stats == nil || stats.BlockedTables == 0 {
		return ""
	}
	return fmt.Sprintf("%d of its tables cannot be replicated; the server's log has the causes", stats.BlockedTables)
}
