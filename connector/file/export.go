package file

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// Export writes rows to one local file, in order. The file gets its name in Commit, so a failed export leaves an existing
// file unchanged. An Export belongs to one goroutine, and must be closed.
type Export struct {
	options *tableOptions
	columns []table.Column
	temp    string
	file    outFile
	buffer  *bufio.Writer
	pack    io.WriteCloser
	encoder encoder[connector.Row]
	allRows []int32 // 0, 1, 2 and so on

	// Parquet and Avro need the scale of a numeric. For the columns in unscaled it is that of the first rows, which are held back.
	unscaled  []int
	held      []connector.Row
	heldBytes int
}

const maxHeldBytes = 16 << 20

// NewExport begins the file of a definition, whose options are those of [DefinedSink]. The format and the compression
// default to those that the file's name indicates, and the format otherwise to CSV.
func NewExport(d *connector.Definition) (*Export, error) {
	o, err := optionsOf(d)
	if err == nil {
		err = o.prepareExport()
	}
	if err != nil {
		return nil, err
	}
	dir, name := filepath.Split(o.path)
	e := &Export{options: o, columns: slices.Clone(d.Schema.Columns), temp: filepath.Join(dir, "."+name+"-"+rand.Text()[:8]+".inprogress")}
	for i, c := range e.columns {
		if (o.format == "parquet" || o.format == "avro") && c.Type.Kind == table.Decimal && c.Type.Digits == 0 {
			e.unscaled = append(e.unscaled, i)
			e.columns[i].Type.Digits = table.MaxDigits
		}
	}
	if _, err := o.sink(e.columns); err != nil { // Rejects the options before the query runs.
		return nil, err
	}
	if err = (osFS{}).MkdirAll(filepath.Dir(o.path)); err == nil {
		e.file, err = osFS{}.Create(e.temp)
	}
	if err != nil {
		return nil, fmt.Errorf("file: creating %s: %w", o.path, err)
	}
	return e, nil
}

func (o *tableOptions) prepareExport() (err error) {
	if o.path, o.url, err = located(o.path, nil); err != nil {
		return err
	}
	const useDirectory = "end the path with a slash to write files into a directory"
	switch info, err := (osFS{}).Stat(o.path); {
	case o.url != "":
		return invalidOption("path", "names one object of a bucket; "+useDirectory)
	case o.partitionBy != nil, o.given["if_exists"] != "" && o.exists == Append:
		return invalidOption(cmp.Or(o.given["partition_by"], "if_exists"), "does not apply to a single file; "+useDirectory)
	case err == nil && !info.Mode().IsRegular():
		return invalidOption("path", "is not a regular file; "+useDirectory)
	case err == nil && o.exists == Refuse:
		return invalidOption("path", "exists; remove it, or set if_exists = 'replace'")
	case errors.Is(err, confine.ErrDenied):
		return err
	}
	o.format = cmp.Or(o.format, formatNamed(o.path), "csv")
	name := strings.ToLower(o.path)
	o.compression = cmp.Or(o.compression, map[string]Codec{".gz": Gzip, ".zst": Zstd}[filepath.Ext(name)])
	if strings.HasSuffix(strings.TrimSuffix(name, packedSuffix(o.compression)), ".tsv") {
		o.comma = cmp.Or(o.comma, '\t')
	}
	return nil
}

// Write adds all rows of a chunk.
func (e *Export) Write(c *table.Chunk) error {
	if to, ok := e.encoder.(*chunkEncoder); ok {
		return e.writeVectors(to, c)
	}
	owned := vector.Own(c)
	c = &owned
	for i := range c.Rows {
		row := connector.RowOf(e.columns, c, i)
		if err := e.fitScales(c, i); err != nil {
			return err
		}
		e.held = append(e.held, row)
		for j := 0; j < len(row) && e.encoder == nil; j++ {
			row[j].Text = strings.Clone(row[j].Text)
			e.heldBytes += int(unsafe.Sizeof(row[j])) + len(row[j].Text)
		}
	}
	if e.unscaled != nil && e.heldBytes < maxHeldBytes {
		return nil
	}
	return e.flush()
}

// writeVectors adds a chunk to a Parquet file that has begun.
func (e *Export) writeVectors(to *chunkEncoder, c *table.Chunk) error {
	rows := c.Chosen
	if rows == nil || !c.Lent {
		for len(e.allRows) < c.Rows {
			e.allRows = append(e.allRows, int32(len(e.allRows)))
		}
		rows = e.allRows[:c.Rows]
	}
	for i := 0; i < len(rows) && e.unscaled != nil; i++ {
		if err := e.fitScales(c, int(rows[i])); err != nil {
			return err
		}
	}
	for len(rows) > 0 {
		n, err := to.encodeSome(c, rows)
		if err != nil {
			return e.failed(err)
		}
		rows = rows[n:]
	}
	return nil
}

// fitScales widens the scales for a row or, once the file has begun, rejects a row that would be rounded.
func (e *Export) fitScales(c *table.Chunk, row int) error {
	for _, i := range e.unscaled {
		t := &e.columns[i].Type
		n := vector.NumberAt(&c.Columns[i], row)
		switch {
		case c.Columns[i].Null(row):
		case e.encoder == nil && n.Scale <= table.MaxDigits:
			t.Scale = max(t.Scale, int(n.Scale))
		case int(n.Scale) > t.Scale && int(n.Plain().Scale) > t.Scale:
			return fmt.Errorf("the column %q has the value %s, but Parquet needs one scale for all rows, and the first rows have %d: "+
				"cast it to a type such as numeric(38,10)", e.columns[i].Name, n, t.Scale)
		}
	}
	return nil
}

// flush encodes the rows that are held.
func (e *Export) flush() (err error) {
	if e.encoder == nil {
		err = e.begin()
	}
	for i := 0; i < len(e.held) && err == nil; i++ {
		err = e.encoder.encode(&e.held[i])
	}
	e.held = e.held[:0]
	return e.failed(err)
}

// failed describes an error of the encoder, which may be nil.
func (e *Export) failed(err error) error {
	if errors.Is(err, table.ErrDigits) {
		err = fmt.Errorf("%w; cast it to a type such as numeric(38,10)", err)
	}
	if err != nil {
		return fmt.Errorf("file: writing %s: %w", e.options.path, err)
	}
	return nil
}

func (e *Export) begin() error {
	s, err := e.options.sink(e.columns)
	if err != nil {
		return err
	}
	e.buffer = bufio.NewWriterSize(e.file, 256<<10)
	var to io.Writer = e.buffer
	if e.pack, err = packer(e.buffer, s); err != nil {
		return err
	} else if e.pack != nil {
		to = e.pack
	}
	e.encoder, err = s.encoder(to)
	return err
}

// Commit completes the file, makes it durable, and gives it its name.
func (e *Export) Commit() error {
	if err := e.flush(); err != nil {
		return err
	}
	err, path := e.encoder.finish(), e.options.path
	if e.pack != nil {
		err = cmp.Or(err, e.pack.Close())
	}
	if old, missing := os.Stat(path); missing == nil { // A private file must not become readable.
		err = cmp.Or(err, os.Chmod(e.temp, old.Mode().Perm()))
	}
	if err = cmp.Or(err, e.buffer.Flush(), e.file.Sync()); err == nil {
		err = cmp.Or(osFS{}.Rename(e.temp, path), syncUp(osFS{}, filepath.Dir(path), filepath.Dir(path), map[string]bool{}))
	}
	if err != nil {
		return fmt.Errorf("file: writing %s: %w", path, err)
	}
	return nil
}

// Close removes the file unless it was committed.
func (e *Export) Close() error {
	err := e.file.Close()
	if removed := (osFS{}).Remove(e.temp); !errors.Is(removed, fs.ErrNotExist) {
		err = errors.Join(err, removed)
	}
	return err
}
