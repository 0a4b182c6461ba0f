package sqljob

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/sql/session"
)

// intervalEnv holds the checkpoint interval in a job's environment, as it does for Go programs.
const intervalEnv = "WEIR_CHECKPOINT_INTERVAL"

// AlreadyFinished is the result of a version of a job that processed no input, because an earlier one had finished.
const AlreadyFinished = "already finished"

// Spec returns the specification of the job that runs a script. The options take precedence over the script's SET
// statements. Each variable in a table option becomes the secret of that name. Parallelism is 0 if neither sets it.
//
// Spec opens no table, so the submitter needs neither access to the tables nor the values of the secrets.
func Spec(script string, o session.Options) (api.JobSpec, error) {
	d, err := (&session.Session{Options: o}).DescribeJob(script)
	if err != nil {
		return api.JobSpec{}, err
	}
	spec := api.JobSpec{
		Name: d.Name, Args: []string{api.SQLProgram, script}, Env: map[string]string{}, Secrets: secretsOf(d.Variables),
		Parallelism: d.Parallelism, Memory: o.Memory, State: d.State, From: d.From, Fresh: o.Fresh, Replace: o.Replace,
	}
	if d.CheckpointInterval > 0 {
		spec.Env[intervalEnv] = d.CheckpointInterval.String()
	}
	if o.AllowDroppedState {
		spec.Env[api.AllowDroppedStateEnv] = "1"
	}
	return spec, nil
}

func secretsOf(variables []string) map[string]string {
	secrets := map[string]string{}
	for _, name := range variables {
		secrets[name] = name
	}
	return secrets
}
