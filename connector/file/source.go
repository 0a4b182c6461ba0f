package file

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// noTime is the event time of a bad record: files give records none.
const noTime = flow.MinTime

// source is the operator.Source of every format.
type source[T any] struct {
	format string
	path   string
	set    settings
	plan   planner
	open   opener[T]
	err    error // what is wrong with the options or T
}

func newSource[T any](format, path string, set settings) *source[T] {
	set.ensureDefaults()
	s := &source[T]{format: format}
	if path == "" {
		s.err = fmt.Errorf("file: a %s source requires the path of a file, a directory or a glob, but the path is empty", format)
	} else {
		_, err := charsetOf(set.encoding)
		s.err = errors.Join(set.validate(), err)
		s.path, set.url, s.err = sourceAt(path, &set, s.err)
	}
	s.set = set
	return s
}

// Validate says what is wrong with the source's options or its type, before the
// job runs. Enumerator and Reader return the same error.
func (s *source[T]) Validate() error { return s.err }

// Info describes the source.
func (s *source[T]) Info() operator.SourceInfo {
	attrs := []graph.Attr{{Key: "format", Value: s.format}, {Key: "path", Value: s.path, Role: graph.Reads}}
	if s.set.watch > 0 {
		attrs = append(attrs, graph.Attr{Key: "watch", Value: s.set.watch.String()})
	}
	if len(s.set.selected) > 0 {
		attrs = append(attrs, graph.Attr{Key: "columns", Value: strings.Join(s.set.selected, ", ")})
	}
	for _, w := range s.set.where {
		attrs = append(attrs, graph.Attr{Key: "where", Value: w.String()})
	}
	info := operator.SourceInfo{
		Kind:      "file",
		Attrs:     attrs,
		Unbounded: s.set.watch > 0 || s.set.endless,
		Assign:    operator.AssignOnDemand,
	}
	if s.set.follow > 0 {
		info.Attrs = append(attrs, graph.Attr{Key: "follow", Value: s.set.follow.String()})
		// files are read side by side
		info.Unbounded = true
		info.Assign = operator.AssignSpread
	} else {
		info.Sequential = s.set.sequential
	}
	return info
}

// Enumerator makes the job's side.
func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.err != nil {
		return nil, s.err
	}
	if s.set.follow > 0 {
		return &followEnumerator{path: s.path, set: s.set, now: time.Now, known: map[uint64]string{}}, nil
	}
	return &enumerator{path: s.path, set: s.set, plan: s.plan, now: time.Now}, nil
}

// Reader makes the task's side.
func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	set, err := s.set.reached(ctx.Context)
	if err != nil {
		return nil, err
	}
	env := environment{set: set, ctx: ctx, quotes: s.format == "csv" && !s.set.noQuotes, json: s.format == "json"}
	if s.set.follow > 0 {
		return &followReader[T]{env: env, open: s.open}, nil
	}
	unit := "line"
	if s.format == "avro" || s.format == "parquet" || s.format == "orc" {
		unit = "record"
	}
	return &reader[T]{env: env, open: s.open, unit: unit}, nil
}
