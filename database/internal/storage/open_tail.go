package storage

import "path/filepath"

// OpenTail returns the key of the file to which the store appends, or "", and the length of its commits. It belongs to the goroutine that
// commits.
func (s *Store) OpenTail() (key string, length int64) {
	if s.tail == nil {
		return "", 0
	}
	return s.o.Prefix + tailDirectory + "/" + filepath.Base(s.tail.file.Name()), int64(s.tail.length)
}
