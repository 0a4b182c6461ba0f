package main

import (
	"bytes"
	"encoding/json"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/engine/queryable"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

// graph returns the checkpoint's job graph, or nil if it cannot be read. Entries can be shown without it.
func (s *stateSource) graph() *graph.Graph {
	g, err := graph.Unmarshal(s.m.Graph)
	if err != nil {
		return nil
	}
	return g
}

// layoutOf returns the columns of a SQL operator's state, or nil for any other state.
func (s *stateSource) layoutOf(d state.Descriptor) queryable.Layout {
	text, _ := queryable.LayoutOf(s.graph(), d)
	layout, _ := session.StateLayout(text) // nil if the state has none that this release can read
	return layout
}

// storedKey splits the key of an entry from its map key or namespace, and from the time of a timer.
func (j *entryJSON) storedKey(e portable.Entry) (key, part []byte, err error) {
	key = e.Key
	if j.timed {
		key = key[min(timeSize, len(key)):]
	}
	if _, part, err = j.key.Append(nil, key); err != nil {
		return nil, nil, j.damaged("key", err)
	}
	return key[:len(key)-len(part)], part, nil
}

// asColumns replaces the key and the rows in the JSON object of an entry, which has no closing brace yet, with their
// columns. The result has no closing brace either.
func (j *entryJSON) asColumns(line []byte, layout queryable.Layout, e portable.Entry) ([]byte, error) {
	key, part, err := j.storedKey(e)
	if err != nil {
		return nil, err
	}
	columns, err := layout.Entry(key, part, e.Value)
	if err != nil {
		return nil, j.damaged("columns", err)
	}
	var entry struct {
		Operator  json.RawMessage `json:"operator"`
		Name      json.RawMessage `json:"name"`
		Kind      json.RawMessage `json:"kind"`
		KeyGroup  json.RawMessage `json:"key_group"`
		Time      json.RawMessage `json:"time,omitempty"`
		Key       json.RawMessage `json:"key"`
		MapKey    json.RawMessage `json:"map_key,omitempty"`
		Namespace json.RawMessage `json:"namespace,omitempty"`
		Value     json.RawMessage `json:"value,omitempty"`
	}
	if err := json.Unmarshal(append(line, '}'), &entry); err != nil {
		return nil, err
	}
	entry.Key = columns.Key
	if columns.MapKey != nil {
		entry.MapKey = columns.MapKey
	}
	if columns.Value != nil {
		entry.Value = columns.Value
	}
	line, err = json.Marshal(&entry)
	return bytes.TrimSuffix(line, []byte("}")), err
}

// hasKey reports whether an entry of a SQL operator's state has a key that a user has written. A key that does not fit
// the state's columns may be meant for another state.
func (j *entryJSON) hasKey(layout queryable.Layout, text string) func(portable.Entry) bool {
	want, err := layout.EncodeKey(text)
	return func(e portable.Entry) bool {
		key, _, damaged := j.storedKey(e)
		return damaged != nil || err == nil && bytes.Equal(key, want) // Printing a damaged entry reports it.
	}
}
