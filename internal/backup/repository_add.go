package backup

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/checkpoint/store"
)

const (
	chunkSize = 8 << 20
	// inlineSize is that of the largest piece in a manifest, which saves a request for each small commit.
	inlineSize = 1 << 10
	// A piece below mergeSize is rewritten when its file grows, so that a trickle does not leave a piece for each backup.
	mergeSize = 128 << 10
)

// Source passes an archive to read. The archive may omit what the caller has.
type Source func(have []backups.File, read func(io.Reader) error) error

// Add stores the next backup. A full one shares nothing with the earlier ones. After a failure, the next call does not upload the same
// chunks again.
func (r *Repository) Add(ctx context.Context, source Source, full bool, report Progress) (Summary, error) {
	parent, err := r.load(ctx, 0, !full)
	if errors.Is(err, ErrEmpty) {
		parent = &manifest{}
	} else if err != nil {
		return Summary{}, err
	}
	a := &addition{Repository: r, number: parent.Number + 1, earlier: map[string]storedFile{}, stored: map[string]bool{}}
	var have []backups.File
	for _, f := range parent.files {
		a.earlier[f.Name] = f
		have = append(have, backups.File{Name: f.Name, Version: f.Version, Size: f.Stable, TailSize: f.TailSize, TailChecksum: f.TailChecksum})
	}
	if err := r.listChunks(ctx, a.number, a.stored); err != nil {
		return Summary{}, err
	}
	if err := source(have, func(from io.Reader) error { return a.receive(ctx, from, parent, report) }); err != nil {
		return Summary{}, err
	}
	return a.next.Summary, a.commit(ctx)
}

// addition is a backup that is being stored.
type addition struct {
	*Repository
	number uint64
	next   manifest
	// earlier has the files of the previous backup, and stored the chunks under this one's number.
	earlier map[string]storedFile
	stored  map[string]bool
	uploads *errgroup.Group
}

// IsOf reports whether the backup is of the cluster that has some servers.
func (s *Summary) IsOf(servers []string) bool {
	return slices.ContainsFunc(servers, func(id string) bool { return slices.Contains(s.Servers, id) })
}

// ErrOtherCluster is the error for a repository that another cluster has filled. New backups would make those of that cluster expire.
var ErrOtherCluster = errors.New("the location has the backups of another cluster; a new or restored cluster needs a location of its own")

func (a *addition) receive(ctx context.Context, from io.Reader, parent *manifest, report Progress) error {
	archive, err := openArchive(from)
	if err != nil {
		return err
	} else if parent.Number > 0 && !parent.IsOf(archive.Servers) {
		return ErrOtherCluster
	}
	a.next.Summary = archive.Summary
	a.next.Number = a.number
	a.uploads, ctx = errgroup.WithContext(ctx)
	a.uploads.SetLimit(transfers)
	err = archive.each(report, func(m member, contents io.Reader) error { return a.addFile(ctx, m, contents) })
	if failed := a.uploads.Wait(); failed != nil {
		return failed
	}
	return err
}

func (a *addition) addFile(ctx context.Context, m member, contents io.Reader) (err error) {
	var f storedFile
	if m.From > 0 {
		f = a.earlier[m.Name]
	}
	if f.Stable != m.From {
		return fmt.Errorf("%w: it omits bytes of %s that the previous backup lacks", ErrDamaged, m.Name)
	}
	a.next.NewBytes += m.Size - m.From
	f.member = m
	f.From = 0
	if m.From < m.Stable {
		if err := a.extend(ctx, &f, contents, m.Stable-m.From); err != nil {
			return err
		}
	}
	f.Rest, _, err = a.split(ctx, contents, m.Size-m.Stable)
	a.next.files = append(a.next.files, f)
	return err
}

// extend appends stable bytes to a file.
func (a *addition) extend(ctx context.Context, f *storedFile, contents io.Reader, size int64) error {
	if last := len(f.Pieces) - 1; last >= 0 && f.Pieces[last].Size < mergeSize {
		data, err := a.read(ctx, f.Pieces[last])
		if err != nil {
			return err
		}
		f.Pieces = f.Pieces[:last]
		contents = io.MultiReader(bytes.NewReader(data), contents)
		size += int64(len(data))
	}
	added, tail, err := a.split(ctx, contents, size)
	f.Pieces = slices.Concat(f.Pieces, added)
	f.TailSize = len(tail)
	f.TailChecksum = int64(crc32.Checksum(tail, castagnoli))
	return err
}

// split begins to upload some bytes, and also returns the last of them.
func (a *addition) split(ctx context.Context, contents io.Reader, size int64) (pieces []piece, tail []byte, _ error) {
	for ; size > 0 && ctx.Err() == nil; size -= chunkSize {
		data := make([]byte, min(size, chunkSize))
		if _, err := io.ReadFull(contents, data); err != nil {
			return nil, nil, err
		}
		tail = lastBytes(append(tail, lastBytes(data)...))
		if len(data) <= inlineSize {
			pieces = append(pieces, piece{Data: data, Size: len(data)})
			continue
		}
		key := chunksDir(a.number) + digest(data)
		pieces = append(pieces, piece{Chunk: key, Size: len(data)})
		if !a.stored[key] {
			a.stored[key] = true
			a.uploads.Go(func() error { return a.st.Put(ctx, key, bytes.NewReader(data), int64(len(data))) })
		}
	}
	return pieces, tail, context.Cause(ctx)
}

func lastBytes(data []byte) []byte { return data[max(len(data)-maxTail, 0):] }

// ErrOvertaken is the error of a backup whose number another has taken.
var ErrOvertaken = errors.New("another backup was written to the location at the same time; take this one again")

func (a *addition) commit(ctx context.Context) error {
	var encoded bytes.Buffer
	compressed := gzip.NewWriter(&encoded)
	values := json.NewEncoder(compressed)
	if err := errors.Join(values.Encode(a.next.Summary), values.Encode(a.next.files), compressed.Close()); err != nil {
		return err
	}
	// The number may be free because its backup has expired.
	if numbers, err := a.numbers(ctx); err != nil {
		return err
	} else if len(numbers) > 0 && slices.Max(numbers) >= a.number {
		return ErrOvertaken
	}
	key := manifestKey(a.number)
	return store.RetryPolicy{}.Do(ctx, int64(encoded.Len()), func(ctx context.Context) error {
		err := a.st.PutIfAbsent(ctx, key, encoded.Bytes())
		if !errors.Is(err, store.ErrExists) {
			return err
		}
		found, err := store.ReadAll(ctx, a.st, key)
		if err == nil && !bytes.Equal(found, encoded.Bytes()) {
			return ErrOvertaken
		}
		return err
	})
}
