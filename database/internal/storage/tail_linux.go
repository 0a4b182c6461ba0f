package storage

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// isLocalFileSystem reports whether all processes that reach a directory share one kernel's cache of it.
func isLocalFileSystem(dir string) bool {
	const zfsMagic = 0x2fc12fc1
	local := []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC,
		unix.OVERLAYFS_SUPER_MAGIC, zfsMagic}
	var info unix.Statfs_t
	return unix.Statfs(dir, &info) == nil && slices.Contains(local, uint32(info.Type))
}

func syncData(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// checkExists avoids stat, after which the next write would have to update the times in the inode.
func checkExists(path string) error { return unix.Access(path, unix.F_OK) }
