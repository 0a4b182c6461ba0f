package file

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
)

// located tells a path of the local disk from one in a bucket. That is the URL without its parameters, and url all of it. It
// passes on an error that there was before.
func located(path string, before error) (clean, url string, err error) {
	if before != nil || !object.IsURL(path) {
		return filepath.Clean(path), "", before
	}
	if local, ok := strings.CutPrefix(path, "file://"); ok {
		if !strings.HasPrefix(local, "/") {
			return path, "", fmt.Errorf("file: %s: a file URL must have three slashes: file:///folder", path)
		}
		return filepath.Clean(local), "", nil
	}
	if err := object.Check(path); err != nil {
		return path, "", fmt.Errorf("file: %w", err)
	}
	root, name, _, err := object.Split(path)
	return strings.TrimRight(root+"/"+name, "/"), path, err
}

// sourceAt is located for a source, whose path may be a pattern, and end in a slash.
func sourceAt(path string, set *settings, before error) (clean, url string, err error) {
	clean, url, err = located(path, before)
	if url == "" && !strings.HasPrefix(path, "file://") {
		clean = path
	}
	if url != "" && err == nil && set.follow > 0 {
		err = errors.New("file: Follow tails growing files, but objects in a bucket never grow: read them with Watch")
	}
	return clean, url, err
}

// join is a name in a folder. Names of objects are taken as they are.
func join(folder, name string) string {
	if object.IsURL(folder) {
		return strings.TrimRight(folder, "/") + "/" + name
	}
	return filepath.Join(folder, filepath.FromSlash(name))
}

// reach opens the bucket of a URL; without one it is the file system that there is. All that it does ends with ctx.
func reach(ctx context.Context, fsys fileSystem, url string) (fileSystem, error) {
	if url == "" {
		return fsys, nil
	}
	b, root, err := confine.OpenBucket(ctx, url)
	if err != nil {
		return nil, external(errors.Is(err, store.ErrTemporary), fmt.Errorf("file: %w", err))
	}
	return &bucket{b: b, root: root, ctx: ctx}, nil
}

// leave closes what reach has opened.
func leave(fsys fileSystem) error {
	switch b := fsys.(type) {
	case *bucket:
		return b.b.Close()
	case *stores:
		return b.close()
	}
	return nil
}

// during has a bucket's requests end with ctx.
func during(ctx context.Context, fsys fileSystem) fileSystem {
	if b, ok := fsys.(*bucket); ok {
		c := *b
		c.ctx = ctx
		return &c
	}
	return fsys
}

// reached are the settings of a reader.
func (s *settings) reached(ctx context.Context) (*settings, error) {
	c := *s
	if s.layout != nil {
		c.fs = &stores{fileSystem: s.fs, ctx: ctx, layout: s.layout}
		return &c, nil
	} else if s.url == "" {
		return s, nil
	}
	var err error
	c.fs, err = reach(ctx, s.fs, s.url)
	return &c, err
}
