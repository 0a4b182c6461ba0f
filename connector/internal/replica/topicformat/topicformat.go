// Package topicformat encodes the rows of a replication as messages. It is separate from package replica so that a program with only
// database connectors does not link the formats.
package topicformat

import (
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/table"
)

// Encoding is the format of the messages of a replication.
type Encoding struct {
	// Options are those of package format.
	Options map[string]string
	// Registry, if set, returns the schema registry to use if no option names one.
	Registry func() (connector.Registry, error)
}

// Of takes the options of the formats from a definition.
func Of(d *connector.Definition) Encoding {
	e := Encoding{Options: map[string]string{}}
	name := d.Option("value.format", "format")
	for _, prefix := range []string{"key.", "value.", "json.", name + "."} {
		for option, value := range d.Options(prefix) {
			e.Options[prefix+option] = value
		}
	}
	if name != "" {
		e.Options["value.format"] = name
	}
	return e
}

// Encoder returns the encoder of a table.
func (e Encoding) Encoder(t *replica.Table) (replica.Encoder, error) {
	options := maps.Clone(e.Options)
	if len(t.Key) == 0 {
		maps.DeleteFunc(options, func(name, _ string) bool { return keyOption.MatchString(name) })
	}
	d := connector.Define(t.Target.String(), t.Schema(), options)
	changelog := format.IsChangelog(options["value.format"])
	mapping, err := format.Open(d, format.Layout{Upsert: len(t.Key) > 0 && !changelog, Topic: d.Name, Registry: e.Registry})
	if err == nil {
		err = d.Unknown()
	}
	if err != nil {
		return nil, err
	}
	if changelog {
		return nil, errors.New("a changelog format needs the old row of each update, which a replication does not have: use json or avro-confluent")
	}
	inner, err := mapping.NewEncoder()
	if err != nil {
		return nil, err
	}
	return encoder{inner}, nil
}

// encoder reports [replica.ErrIncompatible].
type encoder struct{ *format.Encoder }

func (e encoder) Encode(c *table.Chunk, row int) (connector.Message, error) {
	m, err := e.Encoder.Encode(c, row)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode == http.StatusConflict {
		err = fmt.Errorf("%w (%.300s)", replica.ErrIncompatible, response.Message)
	}
	return m, err
}

// keyOption matches the options that do not apply to a table without a key.
var keyOption = lazyregexp.New(`^(key\.|value\.fields-include$)`)
