package format

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// headerSize is the length of the zero byte and the schema id with which Confluent's serializers begin a key or value.
const headerSize = 5

// maxSchemas is the number of schemas that a decoder caches.
const maxSchemas = 1000

func hasSchemaID(data []byte) bool { return len(data) >= headerSize && data[0] == 0 }

var errSchemaID = errors.New("it seems to begin with a schema id, which needs the format avro-confluent, protobuf-confluent or json-confluent")

// registeredCodec is a format whose messages begin with the id of their schema in a registry.
type registeredCodec struct {
	*fixedCodec
	registry *registry
	subject  string
	id       int  // of the table's own schema, or 0
	register bool // a writer registers its schema, instead of using the subject's latest

	// written is the schema of the table's encoders, once the first of them has obtained its id.
	written atomic.Pointer[identifiedSchema]

	idOption, subjectOption string
}

type identifiedSchema struct {
	schema
	id int
}

func registered(languageOf func(*options) language) func(*options) codec {
	return func(o *options) codec {
		c := &registeredCodec{fixedCodec: openFixed(o, languageOf(o)), registry: openRegistry(o),
			subject:  cmp.Or(o.get("subject"), o.get("schema-registry.subject")),
			register: o.reader.Bool(o.name("auto-register"), true), idOption: o.name("schema-id"), subjectOption: o.name("subject")}
		if c.subject == "" && o.layout.Topic != "" {
			c.subject = o.layout.Topic + "-" + o.role
		}
		c.id = int(o.reader.Int(c.idOption, 0, 1, math.MaxInt32))
		if c.id != 0 && c.text != "" {
			o.fail("schema-id", "and '%s' are mutually exclusive; remove one of them", o.name("schema"))
		}
		return c
	}
}

// fetch returns the schema with an id. Its error is a [flow.Failure] unless the id is at fault.
func (c *registeredCodec) fetch(ctx context.Context, id int) (schema, error) {
	stored, references, err := c.registry.schema(ctx, c.subject, id)
	if err != nil {
		return nil, err
	}
	if stored.Type != c.typ {
		return nil, fmt.Errorf("schema %d has the type %s, which needs the format %s-confluent", id, stored.Type, strings.ToLower(stored.Type.String()))
	}
	s, err := c.parse(stored.Schema, references)
	if err != nil {
		return nil, fatal(fmt.Errorf("schema %d of the registry cannot be used: %w", id, err))
	}
	return s, nil
}

// fatal returns an error that the policy for bad records does not apply to.
func fatal(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == nil {
		return err
	}
	return &flow.Failure{Domain: flow.DomainUser, Message: err.Error()}
}

func (c *registeredCodec) needSubject() error {
	if c.subject == "" && c.id == 0 {
		return invalid(c.subjectOption, "is missing, and has a default only for a single topic")
	}
	return nil
}

// stored returns the table's own schema in the registry: the one with its id, or the latest of its subject.
func (c *registeredCodec) stored(ctx context.Context) (s schema, id int, err error) {
	id, err = c.id, c.needSubject()
	if id == 0 && err == nil {
		id, err = c.registry.latest(ctx, c.subject)
	}
	if err == nil {
		s, err = c.fetch(ctx, id)
	}
	return s, id, err
}

func (c *registeredCodec) describe(ctx context.Context, pin map[string]string) ([]table.Column, error) {
	if c.given != nil {
		return c.given.columns()
	}
	s, id, err := c.stored(ctx)
	if err != nil {
		return nil, err
	}
	if c.id == 0 {
		pin[c.idOption] = strconv.Itoa(id)
	}
	if p, ok := s.(*protobufSchema); ok && p.name == rootMessage {
		pin[p.option], _ = p.resolvedName() // The columns report its error.
	}
	return s.columns()
}

func (c *registeredCodec) decoder(ctx context.Context, all, read []table.Column) (decodeFunc, error) {
	reader, known := c.given, map[uint32]decodeFunc{}
	open := func(id uint32) (_ decodeFunc, err error) {
		if reader == nil && c.id != 0 {
			if reader, err = c.fetch(ctx, c.id); err != nil {
				return nil, fatal(err)
			}
		}
		writer, err := c.fetch(ctx, int(id))
		if err != nil {
			return nil, err
		}
		return writer.decoder(reader, all, read)
	}
	return func(data []byte, into []table.Vector, row int) (err error) {
		if !hasSchemaID(data) || data[1] > math.MaxInt8 {
			return errors.New("it does not begin with a zero byte and a schema id, so it was not written for a schema registry")
		}
		id := binary.BigEndian.Uint32(data[1:])
		decode := known[id]
		if decode == nil {
			if decode, err = open(id); err != nil {
				return err
			}
			if len(known) == maxSchemas {
				clear(known)
			}
			known[id] = decode
		}
		return decode(data[headerSize:], into, row)
	}, nil
}

func (c *registeredCodec) encoder(all []table.Column) (_ encodeFunc, err error) {
	if err = c.needSubject(); err == nil && c.writesOwnSchema() {
		_, err = c.fixedCodec.encoder(all)
	}
	var encode encodeFunc
	var id int
	return func(b []byte, from []table.Vector, row int) (_ []byte, err error) {
		if encode == nil {
			if encode, id, err = c.openWriter(context.Background(), all); err != nil {
				encode = nil
				return nil, fatal(err)
			}
		}
		return encode(binary.BigEndian.AppendUint32(append(b, 0), uint32(id)), from, row)
	}, err
}

// writesOwnSchema reports whether a writer's schema comes from its table, and not from the registry.
func (c *registeredCodec) writesOwnSchema() bool { return c.id == 0 && (c.register || c.given != nil) }

func (c *registeredCodec) openWriter(ctx context.Context, all []table.Column) (encode encodeFunc, id int, err error) {
	var s schema
	var text string
	if known := c.written.Load(); known != nil {
		s = known.schema
		id = known.id
	} else if !c.writesOwnSchema() {
		s, id, err = c.stored(ctx)
	} else if s, text, err = c.schemaOf(all); err == nil {
		id, err = c.registry.idOf(ctx, c.subject, sr.Schema{Schema: text, Type: c.typ}, c.register)
	}
	if err == nil {
		c.written.Store(&identifiedSchema{s, id})
		encode, err = checkedEncoder(s, all)
	}
	return encode, id, err
}
