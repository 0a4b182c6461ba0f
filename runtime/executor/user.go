package executor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/weirflow/weir/api"
)

// User is the operating system account that executors run as.
type User struct {
	UID, GID uint32
	Groups   []uint32 // supplementary
	Home     string   // empty if the account has none
}

// LookupUser finds an account by name, or returns the one given as "UID:GID". It rejects root's user and group,
// which can read the agent's files.
func LookupUser(name string) (*User, error) {
	u := &User{}
	uid, gid, numeric := strings.Cut(name, ":")
	ids := []string{uid, gid}
	if !numeric {
		found, err := user.Lookup(name)
		if err != nil {
			return nil, fmt.Errorf("%w: create the user, or write UID:GID", err)
		}
		groups, err := found.GroupIds()
		if err != nil {
			return nil, fmt.Errorf("list the groups of user %q: %w", name, err)
		}
		u.Home, ids = found.HomeDir, append([]string{found.Uid, found.Gid}, groups...)
	}
	var numbers []uint32
	for _, id := range ids {
		n, err := strconv.ParseUint(id, 10, 32)
		switch {
		case err != nil || n == 1<<32-1:
			return nil, fmt.Errorf("%q must be a user name or UID:GID, such as 2000:2000", name)
		case n == 0:
			return nil, fmt.Errorf("%q is root or in root's group: choose an unprivileged user", name)
		}
		numbers = append(numbers, uint32(n))
	}
	u.UID = numbers[0]
	u.GID = numbers[1]
	u.Groups = numbers[2:]
	return u, nil
}

// CanAccess reports whether the permission bits let the user read a file or enter a directory, given all
// directories above it. It does not consider access control lists.
func (u *User) CanAccess(path string) (bool, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false, err
	}
	for ; ; path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			return false, err
		}
		if !u.permitted(info) || path == filepath.Dir(path) {
			return u.permitted(info), nil
		}
	}
}

func (u *User) permitted(info fs.FileInfo) bool {
	need := fs.FileMode(0o4)
	if info.IsDir() {
		need = 0o1
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	switch {
	case !ok || owner.Uid == u.UID: // an owner can change the permissions
		return true
	case owner.Gid == u.GID || slices.Contains(u.Groups, owner.Gid):
		need <<= 3
	}
	return info.Mode()&need != 0
}

// Credential returns what a process needs to start as the user. It is nil for a nil user.
func (u *User) Credential() *syscall.Credential {
	if u == nil {
		return nil
	}
	return &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}
}

// handOver gives an executor's directories to its user, and lets that user reach them. The directories above stay
// the agent's, so an executor cannot replace a path that the agent uses with a link. Logs stay closed.
func (m *Manager) handOver(a api.Alloc) error {
	u := m.o.User
	if u == nil {
		return nil
	}
	m.dirs.Lock()
	defer m.dirs.Unlock()
	dir := m.localDir(a)
	owned := []string{filepath.Join(dir, "tmp"), dir}
	errs := []error{os.Chmod(m.o.Dir, 0o711), os.Chmod(m.localRoot(), 0o711), os.Chmod(filepath.Dir(dir), 0o711)}
	if m.o.KeepFiles > 0 && m.o.FilesBudget > 0 {
		files := filepath.Join(m.filesDir(a), string(a.ID))
		owned = append(owned, files)
		// An executor lists the directories of its predecessors.
		errs = append(errs, os.MkdirAll(files, 0o750), os.Chmod(m.filesRoot(), 0o711), os.Chmod(m.filesDir(a), 0o755))
	}
	for _, path := range owned {
		errs = append(errs, os.Lchown(path, int(u.UID), int(u.GID)))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("executor: give the executor's directories to user %d: %w", u.UID, err)
	}
	return nil
}
