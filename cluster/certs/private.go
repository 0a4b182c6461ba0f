package certs

import (
	"fmt"
	"os"
)

// CheckPrivate refuses a file with a secret that anybody can read, or others than its owner can write. Its group may read
// it: so Kubernetes mounts secrets where a pod has an fsGroup, with mode 0440 (kubernetes, pkg/volume/volume_linux.go).
// A file that isn't there is for who reads it.
func CheckPrivate(file string) error {
	if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o027 != 0 {
		return fmt.Errorf("%s is accessible to other users (mode %04o): run chmod 600 on it", file, info.Mode().Perm())
	}
	return nil
}
