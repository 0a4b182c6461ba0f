package file

import (
	"sync"
	"time"

	"github.com/weirflow/weir/internal/format/parquet"
)

const (
	// maxCachedFooters bounds the bytes of a [footerCache]. A larger footer is cached alone.
	maxCachedFooters = 8 << 20
	// timeResolution is the coarsest resolution of modification times. A younger file can change and keep its time.
	timeResolution = 2 * time.Second
)

// footerCache has the Parquet footers of one table or source, so that its schema, its splits and all of their readers
// need a footer only once.
type footerCache struct {
	mu struct {
		sync.Mutex
		footers map[fileVersion]*parquet.Footer
		bytes   int
	}
}

// fileVersion identifies the contents of a file.
type fileVersion struct {
	path          string
	size, modTime int64
	object        string // the version in a bucket
}

// versionOf returns the version of an open file, and whether any change would give the file another.
func versionOf(f inFile, path string, size int64) (fileVersion, bool) {
	if in, ok := f.(*input); ok {
		f = in.inFile
	}
	if b, ok := f.(*bucketFile); ok && b.Info.Version != "" {
		return fileVersion{path: path, size: size, object: b.Info.Version}, true
	}
	info, err := f.Stat()
	if err != nil {
		return fileVersion{}, false
	}
	return fileVersion{path: path, size: size, modTime: info.ModTime().UnixNano()}, time.Since(info.ModTime()) > timeResolution
}

// read returns the footer of a file. keep says that it will be needed again.
func (c *footerCache) read(f inFile, path string, size int64, keep bool) (*parquet.Footer, error) {
	version, reliable := versionOf(f, path, size)
	c.mu.Lock()
	footer := c.mu.footers[version]
	c.mu.Unlock()
	if footer != nil {
		return footer, nil
	}
	footer, err := parquet.ReadFooter(f, size)
	if err != nil || !keep || !reliable {
		return footer, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.bytes += footer.Footprint()
	if c.mu.footers == nil || c.mu.bytes > maxCachedFooters {
		c.mu.footers = map[fileVersion]*parquet.Footer{}
		c.mu.bytes = footer.Footprint()
	}
	c.mu.footers[version] = footer
	return footer, nil
}
