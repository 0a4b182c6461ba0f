//go:build !linux

package storage

import "os"

// isLocalFileSystem is false where the type of a file system is not known.
func isLocalFileSystem(string) bool { return false }

func syncData(f *os.File) error { return f.Sync() }

func checkExists(path string) error {
	_, err := os.Lstat(path)
	return err
}
