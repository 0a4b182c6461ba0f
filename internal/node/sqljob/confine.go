package sqljob

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/node/execution"
)

// PolicyEnv is the environment variable in which an agent passes a [confine.Policy], as JSON, to the executors that
// run SQL. Jobs cannot set variables with this prefix.
const PolicyEnv = api.ExecutorEnv + "_FILE_POLICY"

// applyPolicy confines the connectors of this process as its agent requires. Agents of earlier releases pass no
// policy.
func applyPolicy(job *api.JobSpec) error {
	if _, err := execution.EnterWorkingDir(); err != nil {
		return err
	}
	encoded, ok := os.LookupEnv(PolicyEnv)
	if !ok {
		return nil
	}
	p := &confine.Policy{}
	if err := json.Unmarshal([]byte(encoded), p); err != nil {
		return fmt.Errorf("read %s: %w", PolicyEnv, err)
	}
	confine.Set(p)
	// Servers check checkpoint locations against the key locations, but do not know this agent's own files.
	checkpoints := confine.Policy{Allow: []string{confine.Anywhere}, Protect: p.Protect}
	for _, location := range []string{job.State, job.From} {
		if path := strings.TrimPrefix(location, "file://"); path != "" && !object.IsURL(path) {
			if err := checkpoints.Check(path); err != nil {
				return err
			}
		}
	}
	return nil
}
