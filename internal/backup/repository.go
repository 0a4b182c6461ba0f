package backup

import (
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
)

// Repository is a numbered series of backups in a directory or a bucket.
//
// It needs no lock. A backup refers only to the chunks of its predecessor and to new ones under its own number, and counts once its manifest
// has taken that number with a conditional write. Each chunk therefore belongs to consecutive backups, and can be deleted with the last of
// them. With one pool of chunks for all backups, a deletion could overtake a backup that has just found a chunk there.
type Repository struct {
	st store.Storage
}

// NewRepository does no I/O. The caller closes the storage.
func NewRepository(st store.Storage) *Repository {
	return &Repository{store.Retry(st, store.RetryPolicy{})}
}

const (
	manifestsDir = "backups/"
	// transfers is the number of concurrent requests, each with at most one chunk.
	transfers = 6
)

// ErrEmpty is the error for a repository without a backup.
var ErrEmpty = errors.New("the location has no backups")

// manifest is a backup in a repository.
type manifest struct {
	Summary
	files []storedFile
}

type storedFile struct {
	member
	// Pieces has the stable bytes, and Rest the others.
	Pieces       []piece `json:"pieces,omitempty"`
	Rest         []piece `json:"rest,omitempty"`
	TailSize     int     `json:"tail_size,omitempty"`
	TailChecksum int64   `json:"tail_checksum,omitempty"`
}

// piece is some bytes, or the key of the chunk that has them.
type piece struct {
	Data  []byte `json:"data,omitempty"`
	Chunk string `json:"chunk,omitempty"`
	Size  int    `json:"size"`
}

func manifestKey(number uint64) string { return fmt.Sprintf("%s%012d", manifestsDir, number) }
func chunksDir(number uint64) string   { return fmt.Sprintf("chunks/%012d/", number) }
func digest(data []byte) string        { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func (m *manifest) chunks() map[string]bool {
	all := map[string]bool{}
	for _, f := range m.files {
		for _, p := range slices.Concat(f.Pieces, f.Rest) {
			if p.Chunk != "" {
				all[p.Chunk] = true
			}
		}
	}
	return all
}

func (r *Repository) numbers(ctx context.Context) (all []uint64, _ error) {
	for info, err := range r.st.List(ctx, manifestsDir) {
		if err != nil {
			return nil, err
		}
		if n, err := strconv.ParseUint(path.Base(info.Key), 10, 64); err == nil && info.Key == manifestKey(n) {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all, nil
}

// load reads a manifest, or only its summary. The number 0 stands for the latest.
func (r *Repository) load(ctx context.Context, number uint64, whole bool) (*manifest, error) {
	if number == 0 {
		all, err := r.numbers(ctx)
		if err != nil {
			return nil, err
		} else if len(all) == 0 {
			return nil, ErrEmpty
		}
		number = slices.Max(all)
	}
	stored, err := r.st.Get(ctx, manifestKey(number))
	if err != nil {
		return nil, fmt.Errorf("backup %d: %w", number, err)
	}
	defer stored.Close()
	m := &manifest{}
	if err := m.decode(stored, whole); err != nil {
		return nil, fmt.Errorf("reading %s: %w; if it is damaged, delete it", manifestKey(number), err)
	}
	m.Number = number
	return m, m.checkFormat()
}

func (m *manifest) decode(stored io.Reader, whole bool) error {
	plain, err := gzip.NewReader(stored)
	if err != nil {
		return err
	}
	values := json.NewDecoder(io.LimitReader(plain, 4*maxIndex))
	if err := values.Decode(&m.Summary); err != nil || !whole || m.Format != format {
		return err
	}
	if err := values.Decode(&m.files); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, plain) // This verifies the checksum.
	return err
}

// Latest returns the summary of the latest backup, or [ErrEmpty].
func (r *Repository) Latest(ctx context.Context) (Summary, error) {
	m, err := r.load(ctx, 0, false)
	if err != nil {
		return Summary{}, err
	}
	return m.Summary, nil
}

// List returns the backups, oldest first.
func (r *Repository) List(ctx context.Context) ([]Summary, error) {
	numbers, err := r.numbers(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]Summary, len(numbers))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentCaptures)
	for i, number := range numbers {
		g.Go(func() error {
			m, err := r.load(ctx, number, false)
			if err == nil {
				all[i] = m.Summary
			} else if errors.Is(err, store.ErrNotFound) { // It has just expired.
				return nil
			}
			return err
		})
	}
	err = g.Wait()
	return slices.DeleteFunc(all, func(s Summary) bool { return s.Number == 0 }), err
}

func (r *Repository) read(ctx context.Context, p piece) ([]byte, error) {
	if p.Chunk == "" {
		return p.Data, nil
	}
	data, err := store.ReadAll(ctx, r.st, p.Chunk)
	if errors.Is(err, store.ErrNotFound) || err == nil && digest(data) != path.Base(p.Chunk) {
		return nil, fmt.Errorf("%w: %s is missing or corrupt; later backups may share it, so take one with weir backup create --full", ErrDamaged, p.Chunk)
	}
	return data, err
}

// Export writes a backup as a full archive. The number 0 stands for the latest.
func (r *Repository) Export(ctx context.Context, to io.Writer, number uint64) error {
	m, err := r.load(ctx, number, true)
	if err != nil {
		return err
	}
	x := &index{Summary: m.Summary}
	var pieces []piece
	for _, f := range m.files {
		x.Files = append(x.Files, f.member)
		pieces = append(append(pieces, f.Pieces...), f.Rest...)
	}
	return Pipe(func(w io.Writer) error { return r.download(ctx, w, pieces) }, func(contents io.Reader) error {
		return writeArchive(ctx, to, x, func(i int, to io.Writer) error {
			_, err := io.CopyN(to, contents, x.Files[i].Size)
			return err
		})
	})
}

// download reads several pieces at a time, and writes them in order.
func (r *Repository) download(ctx context.Context, to io.Writer, pieces []piece) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	previous := make(chan struct{})
	close(previous)
	for i := 0; i < len(pieces) && running.Err() == nil; i++ {
		turn := previous
		written := make(chan struct{})
		previous = written
		g.Go(func() error {
			data, err := r.read(running, pieces[i])
			if err != nil {
				return err
			}
			select {
			case <-turn:
			case <-running.Done():
				return context.Cause(running)
			}
			defer close(written)
			return writing(data)(to)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// Expire deletes the backups from before a time, except for the latest one. The next call completes an interrupted deletion.
func (r *Repository) Expire(ctx context.Context, before time.Time) error {
	numbers, err := r.numbers(ctx)
	for ; err == nil && len(numbers) > 1; numbers = numbers[1:] {
		var oldest *manifest
		if oldest, err = r.load(ctx, numbers[0], false); err != nil || !oldest.Time.Before(before) {
			break
		}
		err = r.remove(ctx, numbers[0], numbers[1])
	}
	return err
}

// remove deletes the oldest backup, with the chunks that its failed attempts have left.
func (r *Repository) remove(ctx context.Context, number, successor uint64) error {
	m, err := r.load(ctx, number, true)
	if err != nil {
		return err
	}
	next, err := r.load(ctx, successor, true)
	if err != nil {
		return err
	}
	garbage := m.chunks()
	if err := r.listChunks(ctx, number, garbage); err != nil {
		return err
	}
	needed := next.chunks()
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for key := range garbage {
		if !needed[key] {
			g.Go(func() error { return r.st.Delete(running, key) })
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return r.st.Delete(ctx, manifestKey(number))
}

func (r *Repository) listChunks(ctx context.Context, number uint64, into map[string]bool) error {
	for info, err := range r.st.List(ctx, chunksDir(number)) {
		if err != nil {
			return err
		}
		into[info.Key] = true
	}
	return nil
}
