package file

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// avroChunks reads Avro container files into chunks.
type avroChunks struct {
	*avroCursor[struct{}]
	stored  []table.Column // of the file
	columns []table.Column
	vectors []table.Vector
	rows    operator.Records[struct{}]
}

func openAvroTable(in *input, d splitData, env *environment, columns []table.Column) (*avroChunks, error) {
	blocks, text, err := openAvroBlocks[struct{}](in, d, env)
	if err != nil {
		return nil, err
	}
	schema, err := avrorow.Parse(text)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", errCorrupt, err), blocks.close())
	}
	c, decoder := &avroChunks{avroCursor: blocks, stored: schema.Columns(), columns: columns}, schema.NewDecoder(columns)
	c.skip = decoder.Skip
	c.decode = func(block []byte, _ *struct{}) ([]byte, error) {
		return decoder.Decode(block, c.vectors, len(c.rows.Values)-1)
	}
	return c, nil
}

func (c *avroChunks) read(into *operator.Records[table.Chunk], _ int) (done bool, err error) {
	c.rows.Values = c.rows.Values[:0]
	c.vectors = c.env.vectors.begin(c.vectors, c.columns, rowsPerChunk)
	for start := c.mark; !done && err == nil && len(c.rows.Values) < rowsPerChunk && c.mark-start < skipStep; {
		done, err = c.avroCursor.read(&c.rows, rowsPerChunk)
	}
	into.Values = c.env.vectors.appendChunk(into.Values, c.vectors, len(c.rows.Values))
	return done, err
}

// checkTypes rejects a field that would have to be cast to the inferred type of its column.
func (c *avroChunks) checkTypes() error {
	stored := table.Schema{Columns: c.stored}
	for _, want := range c.columns {
		if i := stored.Find(want.Name); i >= 0 && !holdsType(want.Type, c.stored[i].Type) {
			return typeConflict(c.d.Path, want, c.stored[i].Type)
		}
	}
	return nil
}

func (t *Table) describeAvro(s *sampler) error {
	return s.each(func(in *input, d splitData, env *environment) error {
		c, err := openAvroTable(in, d, env, nil)
		if err != nil {
			return err
		}
		_, err = t.merge(d.Path, c.stored)
		return errors.Join(err, c.close())
	})
}
