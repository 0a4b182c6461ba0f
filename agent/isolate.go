package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/internal/node/sqljob"
	"github.com/weirflow/weir/runtime/executor"
)

// credentials returns the absolute paths of the agent's keys, tokens and secrets, by configuration key.
func (a *Agent) credentials() (map[string]string, error) {
	c := &a.o.Config
	all := map[string]string{"tls.key": c.TLS.Key, "gossip.key_file": c.Gossip.KeyFile, "token_file": c.TokenFile, "secrets_dir": c.SecretsDir,
		"database.secret_key_file": c.Database.KeyFile, "streams.tls_key": c.Streams.TLSKey}
	for key, path := range all {
		var err error
		if path == "" {
			delete(all, key)
		} else if all[key], err = filepath.Abs(path); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	return all, nil
}

func (a *Agent) sqlPolicy(credentials map[string]string) *confine.Policy {
	policy := &confine.Policy{Allow: a.o.Config.SQLLocations(), Protect: []string{a.o.Config.DataDir}}
	if dir, local := a.o.Config.Database.Directory(); local {
		policy.Protect = append(policy.Protect, dir)
	}
	if dir, local := a.o.Config.Backup.Directory(); local {
		policy.Protect = append(policy.Protect, dir)
	}
	for _, path := range credentials {
		policy.Protect = append(policy.Protect, path, path+".new") // the name under which a replacement is written
	}
	return policy
}

// isolate sets the options that keep executors away from the agent's files: the locations that SQL may access, and
// the user that executors run as.
func (a *Agent) isolate(o *executor.Options) error {
	c := &a.o.Config
	credentials, err := a.credentials()
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(a.sqlPolicy(credentials))
	if err != nil {
		return err
	}
	o.ProgramEnv = []string{sqljob.PolicyEnv + "=" + string(encoded)}
	if a.o.WorkingDir != "" {
		o.CommonEnv = []string{execution.WorkingDirEnv + "=" + a.o.WorkingDir}
	}
	if c.ExecutorUser == "" {
		return nil
	}
	if o.User, err = a.executorUser(credentials); err != nil {
		return fmt.Errorf("executor_user: %w", err)
	}
	return nil
}

// executorUser looks up the user that executors run as, and checks that it is actually separate from the agent.
func (a *Agent) executorUser(credentials map[string]string) (*executor.User, error) {
	name := a.o.Config.ExecutorUser
	u, err := executor.LookupUser(name)
	if err != nil {
		return nil, err
	}
	// CAP_SETUID would be enough to start an executor, but only a change from root to another user drops the
	// agent's capabilities.
	if os.Geteuid() != 0 {
		return nil, errors.New("the agent must run as root to start executors as another user")
	}
	for key, path := range credentials {
		switch open, err := u.CanAccess(path); {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("check the permissions of %s: %w", key, err)
		case open:
			return nil, fmt.Errorf("user %s can read %s (%s): run chown root %[2]s and chmod go= %[2]s", name, path, key)
		}
	}
	if err := a.shareDataDir(u); err != nil {
		return nil, err
	}
	for _, path := range []string{a.o.Config.DataDir, a.o.Program} {
		if open, err := u.CanAccess(path); path != "" && !open {
			return nil, errors.Join(fmt.Errorf("user %s cannot reach %s: let it enter the directories above (chmod o+x)", name, path), err)
		}
	}
	return u, nil
}

// shareDataDir lets the executors' group enter the data directory and the parts of it that executors need. The agent
// creates everything else there for its own user only; files of other origin are closed here.
func (a *Agent) shareDataDir(u *executor.User) error {
	dir := a.o.Config.DataDir
	entries, err := os.ReadDir(dir)
	errs := []error{err}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && e.Type()&fs.ModeSymlink == 0 {
			errs = append(errs, os.Chmod(a.dir(e.Name()), info.Mode().Perm()&0o700))
		}
	}
	for _, name := range []string{"programs", "queries"} { // an executor.Manager opens its own directory
		errs = append(errs, os.MkdirAll(a.dir(name), 0o711), os.Chmod(a.dir(name), 0o711))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return errors.Join(os.Chown(dir, 0, int(u.GID)), os.Chmod(dir, 0o710))
}
