package certs

import (
	"fmt"
	"os"
)

// CheckPrivate rejects a secret file that other users can access, or that its group can write. The group may read it,
// because Kubernetes mounts secrets with mode 0440 in a pod with an fsGroup (kubernetes, pkg/volume/volume_linux.go). A
// missing file is left for the reader to report.
func CheckPrivate(file string) error {
	if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o027 != 0 {
		return fmt.Errorf("%s is accessible to other users (mode %04o): run chmod 600 on it", file, info.Mode().Perm())
	}
	return nil
}
