package executor

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirflow/weir/api"
)

// DirEnv is the variable that holds an executor's directory. Its descendants inherit it, which lets the agent find them
// after the executor has exited.
const DirEnv = "WEIR_EXECUTOR_DIR"

// maxEnv bounds the size of an executor's environment, in bytes.
const maxEnv = 256 << 10

// inherited are the variables that executors inherit from their agent.
var inherited = []string{"PATH", "HOME", "TZ", "LANG"}

// heapShare is the share of a job's memory limit that becomes GOMEMLIMIT. The rest is for memory that the Go runtime
// does not count: system stacks, mapped files, and pages that are not yet returned.
const heapShare = 0.9

var (
	nameForm     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,127}$`) })
	variableForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,127}$`) })
)

// checkName rejects a name that is unsafe in a path.
func checkName(what, name string) error {
	if !nameForm().MatchString(name) {
		return fmt.Errorf("executor: %.80q is not a valid %s name: use at most 128 letters, digits, dashes, dots and underscores, with no leading dot", name, what)
	}
	return nil
}

// environment builds an executor's environment. It inherits only the listed variables from the agent.
func environment(job api.JobSpec, dir string, agent func(string) (string, bool), secret func(string) (string, error)) ([]string, error) {
	vars := map[string]string{}
	for _, k := range inherited {
		if v, ok := agent(k); ok {
			vars[k] = v
		}
	}
	if job.Memory > 0 {
		vars["GOMEMLIMIT"] = strconv.FormatInt(int64(float64(job.Memory)*heapShare), 10)
		vars["GOGC"] = "300" // the value that the job sets itself, but in time to spare package initialization its GC cycles
	}
	if job.CPUs > 0 {
		vars["GOMAXPROCS"] = strconv.Itoa(job.CPUs)
	}
	for k, v := range job.Env {
		if err := checkVariable(k); err != nil {
			return nil, err
		}
		vars[k] = v
	}
	for k, name := range job.Secrets {
		if err := checkVariable(k); err != nil {
			return nil, err
		}
		v, err := secret(name)
		if err != nil {
			return nil, fmt.Errorf("executor: the secret for the variable %s: %w", k, err)
		}
		vars[k] = v
	}
	vars["TMPDIR"] = filepath.Join(dir, "tmp")
	vars[api.ExecutorEnv] = api.ExecutorProtocol
	vars[DirEnv] = dir
	env, size := make([]string, 0, len(vars)), 0
	for k, v := range vars {
		if strings.ContainsRune(v, 0) {
			return nil, fmt.Errorf("executor: the value of the variable %s contains a NUL byte, which is not allowed in an environment", k)
		}
		env = append(env, k+"="+v)
		size += len(k) + len(v) + 2
	}
	if size > maxEnv {
		return nil, fmt.Errorf("executor: the environment has %d bytes, and the limit is %d; put large values into files", size, maxEnv)
	}
	slices.Sort(env)
	return env, nil
}

func checkVariable(name string) error {
	switch {
	case !variableForm().MatchString(name):
		return fmt.Errorf("executor: %.80q is not a valid variable name: use letters, digits and underscores", name)
	case strings.HasPrefix(name, api.ExecutorEnv):
		return fmt.Errorf("executor: the variable %s is reserved for the agent; choose another name", name)
	}
	return nil
}
