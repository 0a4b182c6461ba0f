package format

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/table"
)

// canal is the envelope of Canal's change events, each of which may have several rows.
type canal struct {
	images codec
	// filters select the events by the members canalDatabase and canalTable. Each may be nil.
	filters [2]*regexp.Regexp
}

// The members of an event.
const (
	canalDatabase = iota
	canalTable
	canalType
	canalData
	canalOld
	canalIsDDL
	canalTime
	canalEventTime
)

var canalMembers = []string{"database", "table", "type", "data", "old", "isDdl", "ts", "es"}

func openCanal(o *options) envelope {
	c := &canal{images: openJSON(o)}
	for i := range c.filters {
		if option := canalMembers[i] + ".include"; o.get(option) != "" {
			var err error
			if c.filters[i], err = regexp.Compile("^(?:" + o.get(option) + ")$"); err != nil {
				o.fail(option, "is not a valid regular expression: %v", err)
			}
		}
	}
	return c
}

func (*canal) metadata() map[string]metadata {
	return map[string]metadata{
		"value.database":            envelopeMetadata(textKinds, canalDatabase),
		"value.table":               envelopeMetadata(textKinds, canalTable),
		"value.ingestion-timestamp": envelopeMetadata(timeKinds, canalTime),
		"value.event-timestamp":     envelopeMetadata(timeKinds, canalEventTime),
	}
}

type canalReader struct {
	*canal
	to        *imageWriter
	members   *jsonvalue.Members
	event     [][]byte
	rows, old [][]byte
}

func (c *canal) reader(_ context.Context, to *imageWriter) (changeReader, error) {
	return &canalReader{canal: c, to: to, members: jsonvalue.MembersOf(canalMembers...), event: make([][]byte, len(canalMembers))}, nil
}

func (r *canalReader) member(i int) []byte { return r.event[i] }

func (r *canalReader) read(event []byte) error {
	if len(bytes.TrimSpace(event)) == 0 {
		return nil
	} else if !r.members.Find(event, r.event) || r.event[canalType] == nil {
		return errors.New(`it is not a change event of Canal, which is a JSON object with the member "type"`)
	}
	for i, filter := range r.filters {
		if name, _ := jsonvalue.TextOf(r.event[i]); filter != nil && !filter.MatchString(name) {
			return nil
		}
	}
	switch kind, _ := jsonvalue.TextOf(r.event[canalType]); {
	case kind == "INSERT" || kind == "UPDATE" || kind == "DELETE":
		return r.readRows(kind)
	case kind == "TRUNCATE":
		return errTruncate
	case asString(r.event[canalIsDDL]) != "true" && !isNull(r.event[canalData]):
		return fmt.Errorf("the event has rows, but the unknown type %.20q", kind)
	}
	return nil
}

func (r *canalReader) readRows(kind string) (err error) {
	r.rows, r.old = r.rows[:0], r.old[:0]
	if !jsonvalue.EachElement(r.event[canalData], func(row []byte) { r.rows = append(r.rows, row) }) {
		return errors.New(`the member "data" of the event is not an array`)
	}
	jsonvalue.EachElement(r.event[canalOld], func(row []byte) { r.old = append(r.old, row) })
	for i := 0; i < len(r.rows) && err == nil; i++ {
		switch {
		case kind == "INSERT":
			err = r.to.insert(flow.Inserted, r.rows[i])
		case kind == "DELETE":
			err = r.to.delete(flow.Deleted, r.rows[i])
		case len(r.old) == len(r.rows):
			err = r.to.update(overridden(r.rows[i], r.old[i]), r.rows[i])
		default:
			err = r.to.update(nil, r.rows[i])
		}
	}
	return err
}

// overridden returns a JSON object followed by the members of another, which therefore take precedence.
func overridden(row, changed []byte) []byte {
	if !bytes.Contains(changed, []byte{':'}) {
		return row
	}
	return slices.Concat(row[:len(row)-1], []byte{','}, changed[1:])
}

func (c *canal) writer(all []table.Column) (changeWriter, error) {
	encode, err := c.images.encoder(all)
	return func(b []byte, from []table.Vector, row int, deleted bool) ([]byte, error) {
		b, err := encode(append(b, `{"data":[`...), from, row)
		if deleted {
			return append(b, `],"type":"DELETE"}`...), err
		}
		return append(b, `],"type":"INSERT"}`...), err
	}, err
}
