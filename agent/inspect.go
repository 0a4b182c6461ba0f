package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/inspect"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/internal/node/recordsearch"
)

// endpoints returns the addresses of this server.
func (a *Agent) endpoints() inspect.Endpoints {
	e := inspect.Endpoints{HTTP: a.node.HTTP, TLS: a.id != nil, Tokens: a.tokens != nil}
	if a.streams != nil {
		e.Kafka = a.streams.kafka.Advertise
	}
	if a.database != nil {
		e.Postgres = a.advertised(a.database.clients)
	}
	return e
}

// Search implements web.SearchableStreams.
func (o *openStreams) Search(ctx context.Context, name string, r inspect.Search) (inspect.Found, error) {
	return recordsearch.Run(ctx, &o.Service, o.Registry, name, r)
}

// objectQueries name their relation in the first column.
const objectQueries = `
SELECT 'object' FROM weir_catalog.objects WHERE id = %[1]d;
SELECT 'column', name, left("type", 1000), nullable, left("comment", 1000) FROM weir_catalog.columns WHERE id = %[1]d ORDER BY "position" LIMIT 2000;
SELECT 'operator', inputs, "operator", name, arguments, parallelism, rows_in, rows_out, state_bytes
FROM weir_catalog.operators WHERE id = %[1]d ORDER BY "operator" LIMIT 1000`

// Object implements web.Database.
func (s *sqlServer) Object(ctx context.Context, database string, id uint32) (inspect.Object, error) {
	object := inspect.Object{Columns: []inspect.Column{}, Operators: []inspect.Operator{}}
	rows, err := s.readCatalog(ctx, database, fmt.Sprintf(objectQueries, id))
	if err != nil && !isUnknownDatabase(err) {
		return object, api.Errorf(api.CodeUnavailable, "cannot read the catalog of the database %.100q: %v", database, err)
	} else if len(rows) == 0 || rows[0][0] != "object" {
		return object, api.Errorf(api.CodeNotFound, "there is no object %d in the database %.100q", id, database)
	}
	for _, row := range rows {
		switch row[0] {
		case "column":
			object.Columns = append(object.Columns, inspect.Column{Name: row[1], Type: row[2], NotNull: row[3] == "NO", Comment: row[4]})
		case "operator":
			o := inspect.Operator{Inputs: strings.Fields(row[1])}
			err = errors.Join(err, parseRow(row[2:], &o.ID, &o.Name, &o.Arguments, &o.Parallelism, &o.RowsIn, &o.RowsOut, &o.StateBytes))
			object.Operators = append(object.Operators, o)
		}
	}
	return object, err
}

// Inputs asks a running job for the ids of the streams that it reads.
func (b *backend) Inputs(ctx context.Context, name string) (ids []string, err error) {
	v := b.view()
	all, err := liveExecutors(v, name)
	if err != nil {
		return nil, err
	}
	text, err := b.a.askAt(ctx, v, all[0], inspect.AskInputs, 0)
	if err == nil {
		err = json.Unmarshal([]byte(text), &ids)
	}
	return ids, err
}

// Lineage implements web.LineageBackend. A part of the cluster that is unavailable leaves a gap, and does not hide the others.
func (b *backend) Lineage(ctx context.Context) inspect.Lineage {
	all := inspect.Lineage{Links: []inspect.Link{}}
	if b.a.streams == nil {
		return all
	}
	seen := map[inspect.Link]bool{}
	add := func(l inspect.Link) {
		if !seen[l] && len(all.Links) < inspect.MaxLinks {
			seen[l] = true
			all.Links = append(all.Links, l)
		}
	}
	if open := b.a.streams.open.Load(); open != nil {
		jobs := b.view().Jobs()
		open.addWriters(jobs, add)
		if unknown := open.addReaders(jobs, b.a.history, add); len(unknown) > 0 {
			all.Gaps = append(all.Gaps, "These running jobs have not reported which streams they read: "+api.Shorten(strings.Join(unknown, ", "), 500)+".")
		}
	} else {
		all.Gaps = append(all.Gaps, "The streams are unavailable, so the jobs that use them are missing.")
	}
	if b.a.database != nil && b.a.database.addLinks(ctx, add) != nil {
		all.Gaps = append(all.Gaps, "The SQL server is unavailable, so its sources and sinks are missing.")
	}
	if len(all.Links) == inspect.MaxLinks {
		all.Gaps = append(all.Gaps, fmt.Sprintf("Only the first %d links are included.", inspect.MaxLinks))
	}
	return all
}

// addReaders adds what jobs have reported to this leader, and returns the running jobs that have not reported.
func (o *openStreams) addReaders(jobs []*registry.Job, history *metricsHistory, add func(inspect.Link)) (unknown []string) {
	names := map[string]string{}
	for _, stream := range o.List("", math.MaxInt).Items {
		names[stream.ID] = stream.Name
	}
	for _, j := range jobs {
		ids, known := history.inputsOf(j.Name)
		for _, id := range ids {
			if names[id] != "" {
				add(inspect.Link{Stream: names[id], Job: j.Name})
			}
		}
		if !known && j.Status == api.JobRunning {
			unknown = append(unknown, j.Name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// addWriters adds the jobs that have committed to a stream, including those that have ended.
func (o *openStreams) addWriters(jobs []*registry.Job, add func(inspect.Link)) {
	exists := map[string]bool{}
	for _, j := range jobs {
		exists[j.Name] = true
	}
	for _, stream := range o.Log.Streams() {
		for _, sink := range o.Log.Sinks(stream) {
			job, _, _ := strings.Cut(sink.Name, "/")
			if !exists[job] { // The id of a job may be its name with a random suffix.
				job = job[:max(strings.LastIndex(job, "-"), 0)]
			}
			if exists[job] {
				add(inspect.Link{Stream: stream.Name, Writes: true, Job: job})
			}
		}
	}
}

func (s *sqlServer) addLinks(ctx context.Context, add func(inspect.Link)) error {
	query := fmt.Sprintf("SELECT id, left(stream, 256), access FROM weir_catalog.stream_usage ORDER BY id LIMIT %d", inspect.MaxLinks)
	return s.eachDatabase(ctx, func(name string) error {
		rows, err := s.readCatalog(ctx, name, query)
		for _, row := range rows {
			add(inspect.Link{Database: name, Object: row[0], Stream: row[1], Writes: row[2] == "write"})
		}
		return err
	})
}
