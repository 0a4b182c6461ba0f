package iceberg

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/internal/restclient"
)

type jsonObject = map[string]any

// requirements returns the conditions under which a catalog may apply a change that was planned on m.
func (c *change) requirements(m *metadata) []jsonObject {
	all := []jsonObject{
		{"type": "assert-table-uuid", "uuid": m.UUID},
		{"type": "assert-ref-snapshot-id", "ref": mainBranch, "snapshot-id": m.CurrentSnapshot},
		{"type": "assert-current-schema-id", "current-schema-id": m.CurrentSchema},
		{"type": "assert-default-spec-id", "default-spec-id": m.DefaultSpec},
	}
	if c.schema != nil {
		all = append(all, jsonObject{"type": "assert-last-assigned-field-id", "last-assigned-field-id": m.LastColumn})
	}
	for name, r := range m.Refs {
		if name != mainBranch && len(c.expired) > 0 { // It might be moved to a snapshot that expires.
			all = append(all, jsonObject{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": r.Snapshot})
		}
	}
	for name := range c.refs {
		if name != mainBranch {
			all = append(all, jsonObject{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": nil})
		}
	}
	return all
}

// setRef is the update that replaces a reference, including its retention policy.
type setRef struct {
	Action string `json:"action"`
	Name   string `json:"ref-name"`
	ref
}

// updates returns the change in the form of the REST protocol.
func (c *change) updates(m *metadata) (all []any) {
	// A catalog does not add a schema that the table has had, so -1 would not refer to it.
	earlier := slices.IndexFunc(m.Schemas, func(s schema) bool {
		return c.schema != nil && reflect.DeepEqual(s.Fields, c.schema.Fields) && slices.Equal(s.Identifiers, c.schema.Identifiers)
	})
	if earlier >= 0 {
		all = append(all, jsonObject{"action": "set-current-schema", "schema-id": m.Schemas[earlier].ID})
	} else if c.schema != nil {
		all = append(all, jsonObject{"action": "add-schema", "schema": c.schema, "last-column-id": max(m.LastColumn, c.schema.last())},
			jsonObject{"action": "set-current-schema", "schema-id": -1})
	}
	if c.spec != nil {
		all = append(all, jsonObject{"action": "add-spec", "spec": c.spec})
	}
	if c.snapshot != nil {
		all = append(all, jsonObject{"action": "add-snapshot", "snapshot": c.snapshot})
	}
	for _, s := range c.restored {
		all = append(all, jsonObject{"action": "add-snapshot", "snapshot": s})
	}
	for name, r := range c.newRefs(m) {
		all = append(all, setRef{"set-snapshot-ref", name, r})
	}
	if len(c.set) > 0 {
		all = append(all, jsonObject{"action": "set-properties", "updates": c.set})
	}
	if len(c.expired) > 0 {
		all = append(all, jsonObject{"action": "remove-snapshots", "snapshot-ids": c.expired})
	}
	return all
}

// commit implements catalog.
func (t *restTable) commit(ctx context.Context, lt *lakeTable, c *change) (*lakeTable, error) {
	if err := t.configure(ctx); err != nil {
		return nil, err
	}
	request := jsonObject{"identifier": jsonObject{"namespace": t.space, "name": t.table},
		"requirements": c.requirements(lt.metadata), "updates": c.updates(lt.metadata)}
	var l loaded
	send := func() (int, error) {
		return t.explain(t.name, t.client.WithToken(t.token).Do(ctx, http.MethodPost, t.tableURL(), request, &l))
	}
	status, err := send()
	if t.token != "" && restclient.Denied(status) { // The table's token may have expired since the table was loaded.
		if _, err := t.answer(ctx); err != nil {
			return nil, err
		}
		status, err = send()
	}
	switch {
	case status == http.StatusConflict:
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case status == http.StatusBadRequest && t.changed(ctx, lt): // A commit to a branch may have taken the sequence number.
		return nil, fmt.Errorf("%w: %w", errRace, err)
	case status == http.StatusNotFound:
		return nil, fmt.Errorf("%w: %w", ErrNoTable, err)
	case errors.Is(err, store.ErrTemporary) && !throttled(err):
		return nil, fmt.Errorf("%w: %w", errUnknown, err)
	case err != nil:
		return nil, err
	}
	m, err := t.cache.parse(l.Metadata)
	if err != nil {
		return nil, fmt.Errorf("%w: the metadata of %s cannot be read: %w", errUnknown, t.name, err)
	}
	next := *lt
	next.metadata = m
	next.file = l.Location
	return &next, nil
}

// changed reports whether the table has other metadata by now.
func (t *restTable) changed(ctx context.Context, lt *lakeTable) bool {
	l, err := t.answer(ctx)
	return err == nil && l.Location != lt.file
}
