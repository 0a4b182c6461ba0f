package database

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/streamref"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	// referenceBytes is the size of the rows at which a reference ends. A reader verifies a reference as a whole.
	referenceBytes = 256 << 10
	// maxSchemaBytes limits the schemas of a decoding.
	maxSchemaBytes = 4 << 20
)

// streamRun decides, for one run of a source's job, which rows are stored as references to their records. It observes the job's
// connector to learn what decoding them again will need.
type streamRun struct {
	hold   *sourceHold
	source *metadata.Object
	// index is that of the decoding among those of the source.
	index int
	// tested indicates that some rows have been read again, and differs that this has failed. They belong to the job's sink.
	tested, differs bool

	mu struct {
		sync.Mutex
		// The map of the decoding is replaced and not changed. stored indicates that the catalog has the decoding.
		decoding metadata.Decoding
		stored   bool
		// The rows before archiveEnds come from the stream's Iceberg table. While inArchive is set, those offsets are unknown.
		inArchive   bool
		archiveEnds map[int32]int64
	}
}

// attach lets the job that r is about to plan deliver references to in. h may be nil.
func (h *sourceHold) attach(source *metadata.Object, r *resolver, in *dataflow.Ingest) {
	if h == nil {
		return
	}
	in.Recovered = h.recovered
	select {
	case <-h.decided:
	case <-time.After(holdPatience):
	}
	run := &streamRun{hold: h, source: source, index: len(source.Decodings)}
	run.mu.decoding = metadata.Decoding{Stream: h.identify(""), Options: decodingOptions(source)}
	if run.mu.decoding.Stream == "" { // A stream that is found later may not be the one that the job has read.
		return
	}
	for i, earlier := range source.Decodings {
		if !earlier.Closed && slices.Equal(earlier.Options, run.mu.decoding.Options) {
			run.index = i
			run.mu.decoding = earlier
			run.mu.stored = true
		}
	}
	r.drivers = r.d.server.withStreamDriver(run.observe)
	copying := in.Parts
	in.Parts = func(l *zset.Layout) dataflow.PartWriter {
		if !r.d.storesParts() {
			return nil
		}
		return &referenceWriter{run: run, copies: copying(l), digest: streamref.NewDigest(l.Types)}
	}
}

// observe makes a driver report to the run.
func (r *streamRun) observe(driver *connector.Driver) {
	plain := *driver
	driver.Registry = func(d *connector.Definition) (connector.Registry, error) {
		at, err := plain.Registry(d)
		if plain.Topic(d) == streamOf(r.source) { // The job may also have a dead-letter table.
			at.Transport = schemaRecorder{r, at.Transport}
		}
		return at, err
	}
	driver.Archive = func(ctx context.Context, d *connector.Definition) (*connector.Archive, error) {
		a, err := plain.Archive(ctx, d)
		if a == nil || err != nil {
			return a, err
		}
		r.setArchive(a.Location != "", nil)
		after := a.After
		a.After = func(read table.Version) operator.Source[connector.Message] {
			return afterArchive{after(read), r, read.After}
		}
		return a, nil
	}
}

// afterArchive is the source of the records that follow an archive. Only the one that enumerates splits is told where that has ended.
type afterArchive struct {
	operator.Source[connector.Message]
	run *streamRun
	end table.Position
}

func (s afterArchive) Enumerator() (operator.Enumerator, error) {
	ends, err := connector.OffsetsOf(s.end)
	s.run.setArchive(err != nil, ends) // The enumerator reports the error.
	return s.Source.Enumerator()
}

func (r *streamRun) setArchive(reading bool, ends map[int32]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.inArchive = reading
	r.mu.archiveEnds = ends
}

// schemaRecorder adds the responses of the schema registry to the decoding of a run.
type schemaRecorder struct {
	run      *streamRun
	registry http.RoundTripper
}

// RoundTrip implements [http.RoundTripper].
func (s schemaRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.registry.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusOK || r.Method != http.MethodGet {
		return response, err
	}
	body, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	s.run.addSchema(strings.TrimPrefix(r.URL.Path, streams.SchemaRegistryPath), string(body))
	return response, nil
}

func (r *streamRun) addSchema(path, body string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := &r.mu.decoding
	earlier, known := d.Schemas[path]
	if d.Closed || earlier == body {
		return
	}
	all := map[string]string{path: body}
	maps.Copy(all, d.Schemas)
	size := 0
	for _, schema := range all {
		size += len(schema)
	}
	r.mu.stored = false
	d.Closed = known || size > maxSchemaBytes
	if !d.Closed {
		d.Schemas = all
	}
}

// admit reports whether a reference will stand for the rows of a chunk, which has some runs.
func (r *streamRun) admit(ctx context.Context, c *table.Chunk, runs []streamref.Run) (bool, error) {
	if r.differs || r.isArchived(runs) || !r.hold.issue(runs, 0) {
		return false, nil
	}
	decoding, err := r.storeDecoding()
	if err != nil || decoding.Closed {
		return false, err
	}
	if !r.tested {
		err := r.test(ctx, &decoding, c, runs)
		if isTemporary(err) || ctx.Err() != nil {
			return false, err
		} else if !r.hold.issue(runs, 0) { // The stream may have deleted the records meanwhile.
			return false, nil
		}
		r.tested = true
		r.differs = err != nil
		if r.differs {
			r.hold.w.d.log.Warn("the source copies the rows of its stream", "object", r.source.Name, "reason", err)
		}
	}
	return !r.differs && r.hold.issue(runs, c.Len()), nil
}

func (r *streamRun) isArchived(runs []streamref.Run) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.inArchive || slices.ContainsFunc(runs, func(run streamref.Run) bool { return run.Start < r.mu.archiveEnds[run.Partition] })
}

// storeDecoding returns the decoding once it is durable. It has the schemas of all rows that have reached the sink.
func (r *streamRun) storeDecoding() (metadata.Decoding, error) {
	r.mu.Lock()
	decoding := r.mu.decoding
	stored := r.mu.stored
	r.mu.stored = true
	r.mu.Unlock()
	if stored {
		return decoding, nil
	}
	err := r.hold.w.submit(true, func(e *epoch) error {
		return e.edit(update(r.source.ID, func(_ *metadata.Catalog, o *metadata.Object) error {
			if len(o.Decodings) == 0 {
				e.updateStats(o.ID, func(s *stats) { s.Copied = e.number })
			}
			o.Decodings = slices.Replace(slices.Clone(o.Decodings), r.index, min(r.index+1, len(o.Decodings)), decoding)
			return nil
		}))
	})
	r.differs = err != nil
	return decoding, err
}

// test reads the rows of a chunk again. The job may continue with the plan of an earlier release, whereas a reader compiles its own.
func (r *streamRun) test(ctx context.Context, decoding *metadata.Decoding, c *table.Chunk, runs []streamref.Run) error {
	decoder, err := r.hold.w.d.newRecordDecoder(ctx, r.source, decoding, nil)
	if err != nil {
		return err
	}
	digest := streamref.NewDigest(decoder.layout.Types)
	digest.Add(c)
	_, err = decoder.blocks(ctx, &streamref.Reference{Runs: runs, Checksums: digest.Checksums})
	return err
}

// referenceWriter is the [dataflow.PartWriter] of a source over a stream. From the first chunk of a checkpoint to which it must not
// refer, it passes the rows to copies.
type referenceWriter struct {
	run     *streamRun
	copies  dataflow.PartWriter
	copying bool
	// parts are the complete references, and size is that of their rows.
	parts []zset.Part
	size  int64
	// runs and digest are those of the next reference, and added has the runs of the latest chunk.
	runs, added []streamref.Run
	digest      *streamref.Digest
}

func (w *referenceWriter) Add(ctx context.Context, c *table.Chunk) error {
	if !w.copying && c.Len() > 0 {
		w.added = streamref.AppendRuns(w.added[:0], c)
		admitted, err := w.run.admit(ctx, c, w.added)
		if err != nil {
			return err
		}
		w.copying = !admitted
	}
	if w.copying {
		return w.copies.Add(ctx, c)
	}
	w.runs = streamref.AppendRuns(w.runs, c)
	w.digest.Add(c)
	if w.digest.Size >= referenceBytes {
		w.finish()
	}
	return nil
}

func (w *referenceWriter) finish() {
	if w.digest.Rows == 0 {
		return
	}
	ref := streamref.Reference{Decoding: w.run.index, Runs: w.runs, Checksums: w.digest.Checksums}
	w.parts = append(w.parts, zset.Part{Kind: zset.InStream, Data: ref.Encode(), Rows: w.digest.Rows, Size: w.digest.Size})
	w.size += w.digest.Size
	w.runs = w.runs[:0]
	w.digest.Reset()
}

func (w *referenceWriter) Bytes() int64 { return w.size + w.digest.Size + w.copies.Bytes() }

func (w *referenceWriter) Seal(ctx context.Context) ([]zset.Part, error) {
	w.finish()
	copies, err := w.copies.Seal(ctx)
	parts := slices.Concat(w.parts, copies)
	w.parts = nil
	w.size = 0
	w.copying = false
	return parts, err
}

func (w *referenceWriter) Close() { w.copies.Close() }
