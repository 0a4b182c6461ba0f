package execution

import (
	"fmt"
	"os"

	"github.com/weirflow/weir/api"
)

// WorkingDirEnv is the environment variable in which a development agent passes the directory to which relative paths refer.
const WorkingDirEnv = api.ExecutorEnv + "_WORKING_DIR"

// EnterWorkingDir changes to the directory in [WorkingDirEnv], and reports whether there is one. Otherwise the process stays
// in the executor's own directory, which is removed when it exits.
func EnterWorkingDir() (bool, error) {
	dir := os.Getenv(WorkingDirEnv)
	if dir == "" {
		return false, nil
	}
	if err := os.Chdir(dir); err != nil {
		return false, fmt.Errorf("enter the directory in which the agent was started: %w", err)
	}
	return true, nil
}
