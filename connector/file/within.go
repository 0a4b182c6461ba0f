package file

import (
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/operator"
)

// Chooses reports whether the split's file is one that the path names: it may have named others when the split was found.
func (e *enumerator) Chooses(s operator.Split) bool {
	d, err := decodeSplit(s)
	for file := d.Path; err == nil && !within(e.path, e.set.recursive, file); {
		file = filepath.Dir(file)
		if !e.set.partitions || !strings.Contains(filepath.Base(file), "=") {
			return false
		}
	}
	return true // The reader reports a split that cannot be decoded.
}

// within reports whether path, of a file or a folder or with a pattern, names a file as [list] does.
func within(path string, recursive bool, file string) bool {
	path, file = filepath.Clean(path), filepath.Clean(file)
	if before, after, deep := strings.Cut("/"+path+"/", "/"+anyDepth+"/"); deep {
		for depth := range strings.Count(file, "/") + 1 {
			if within((before + strings.Repeat("/*", depth) + "/" + after)[1:], recursive, file) {
				return true
			}
		}
		return false
	}
	for depth := 0; ; depth++ {
		ok, err := filepath.Match(path, file)
		if file == path || ok && err == nil {
			return true
		}
		dir := filepath.Dir(file)
		if depth > 0 && !recursive || dir == file {
			return path == "." && recursive && !strings.HasPrefix(file, "/")
		}
		file = dir
	}
}
