package schemaregistry

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/table"
)

// schema is a compiled schema. It is immutable.
type schema interface {
	// reads returns an error unless a consumer with this schema can read all records of a writer's.
	reads(writer schema) error
	// validator returns a function that checks what follows the schema id in a key or value. It belongs to one goroutine.
	validator() func(data []byte) error
	// canonical returns the same bytes for equivalent schemas.
	canonical() []byte
}

var errOtherType = errors.New("the schemas have different types")

// reference is a schema that another one imports.
type reference struct{ name, text string }

const (
	maxReferences = 1000
	// maxCachedBytes bounds the source text of the compiled schemas that are kept.
	maxCachedBytes = 2 << 20
)

// compile compiles a definition, and sets its digest.
func (c *catalog) compile(d *definition) (s schema, err error) {
	references, err := c.resolve(*d, nil, map[string]bool{})
	switch {
	case err != nil:
	case d.Type == sr.TypeProtobuf:
		s, err = compileProtobuf(d.Schema, references)
	case d.Type == sr.TypeJSON:
		s, err = compileJSON(d.Schema, references)
	default:
		s, err = compileAvro(d.Schema, references)
	}
	if err != nil {
		return nil, errorf(sr.ErrInvalidSchema, "%v", err)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %+v %s", d.Type, d.References, s.canonical()))
	d.Digest = hex.EncodeToString(sum[:16])
	return s, nil
}

// resolve appends the schemas that a definition references, each after those that it needs itself.
func (c *catalog) resolve(d definition, all []reference, seen map[string]bool) ([]reference, error) {
	for _, r := range d.References {
		if seen[r.Name] {
			continue
		} else {
			seen[r.Name] = true
			if len(seen) > maxReferences {
				return nil, fmt.Errorf("the schema has more than %d references", maxReferences)
			}
		}
		v, err := c.version(r.Subject, r.Version, true)
		if err != nil {
			return nil, fmt.Errorf("the reference %q: %w", r.Name, err)
		}
		if all, err = c.resolve(c.schemas[v.ID], all, seen); err != nil {
			return nil, err
		}
		all = append(all, reference{r.Name, c.schemas[v.ID].Schema})
	}
	return all, nil
}

// cache has compiled schemas by id.
type cache struct {
	sync.Mutex
	schemas map[int]*cached
	bytes   int
}

type cached struct {
	schema
	validators sync.Pool // of func([]byte) error
}

func (c *catalog) compiled(id int) (schema, error) {
	s, err := c.cached(id)
	if err != nil {
		return nil, err
	}
	return s.schema, nil
}

func (c *catalog) cached(id int) (*cached, error) {
	d, err := c.schema(id)
	if err != nil {
		return nil, err
	}
	c.cache.Lock()
	known := c.cache.schemas[id]
	c.cache.Unlock()
	if known != nil {
		return known, nil
	}
	s, err := c.compile(&d)
	if err != nil {
		return nil, err
	}
	known = &cached{schema: s, validators: sync.Pool{New: func() any { return s.validator() }}}
	c.cache.Lock()
	defer c.cache.Unlock()
	c.cache.bytes += len(d.Schema)
	if c.cache.schemas == nil || c.cache.bytes > maxCachedBytes {
		c.cache.schemas = map[int]*cached{}
		c.cache.bytes = len(d.Schema)
	}
	c.cache.schemas[id] = known
	return known, nil
}

// canonicalJSON removes white space from a document, and sorts its keys, after it has applied a function to it.
func canonicalJSON(text string, normalise func(document any) any) []byte {
	var document any
	decoder := json.NewDecoder(bytes.NewReader([]byte(text)))
	decoder.UseNumber()
	if decoder.Decode(&document) != nil {
		return []byte(text)
	}
	out, _ := json.Marshal(normalise(document)) // It came from JSON.
	return out
}

// oneRow returns vectors into which a record can be decoded.
func oneRow(columns []table.Column) []table.Vector {
	row := make([]table.Vector, len(columns))
	for i, c := range columns {
		row[i] = table.NewVector(c.Type.Kind.Store(), 1)
		row[i].Nulls = make([]bool, 1)
	}
	return row
}
