package jobservice

import (
	"fmt"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/artifact"
	"github.com/weirflow/weir/beam/urn"
)

// maxDepth limits the nesting of ANYOF environments.
const maxDepth = 8

// eachEnvironment calls f for each environment of a pipeline and each alternative of an ANYOF, which has its own
// dependencies. The id is a path, such as go, or any[1] for the second alternative of any. Changes that f makes are
// applied to the pipeline.
func eachEnvironment(p *pipepb.Pipeline, f func(id string, env *pipepb.Environment)) error {
	for id, env := range p.GetComponents().GetEnvironments() {
		if err := eachAlternative(id, env, 0, f); err != nil {
			return err
		}
	}
	return nil
}

func eachAlternative(id string, env *pipepb.Environment, depth int, f func(string, *pipepb.Environment)) error {
	if env == nil {
		return fmt.Errorf("environment %q is empty", id)
	}
	f(id, env)
	if env.GetUrn() != urn.EnvAnyof {
		return nil
	}
	if depth == maxDepth {
		return fmt.Errorf("environment %q: %s is nested more than %d deep", id, urn.EnvAnyof, maxDepth)
	}
	var any pipepb.AnyOfEnvironmentPayload
	if err := proto.Unmarshal(env.GetPayload(), &any); err != nil {
		return fmt.Errorf("environment %q: cannot decode the payload of %s: %w", id, urn.EnvAnyof, err)
	}
	for i, alternative := range any.GetEnvironments() {
		if err := eachAlternative(fmt.Sprintf("%s[%d]", id, i), alternative, depth+1, f); err != nil {
			return err
		}
	}
	payload, err := proto.MarshalOptions{Deterministic: true}.Marshal(&any)
	if err != nil {
		return fmt.Errorf("environment %q: %w", id, err)
	}
	env.Payload = payload
	return nil
}

// Dependencies returns the dependencies of a pipeline's environments.
func Dependencies(p *pipepb.Pipeline) (artifact.Dependencies, error) {
	deps := artifact.Dependencies{}
	err := eachEnvironment(p, func(id string, env *pipepb.Environment) {
		if len(env.GetDependencies()) > 0 {
			deps[id] = env.GetDependencies()
		}
	})
	return deps, err
}

// withStaged returns a copy of a pipeline with the staged dependencies in place of the original ones.
func withStaged(p *pipepb.Pipeline, staged artifact.Dependencies) (*pipepb.Pipeline, error) {
	p = proto.CloneOf(p)
	return p, eachEnvironment(p, func(id string, env *pipepb.Environment) {
		if deps := staged[id]; deps != nil {
			env.Dependencies = deps
		}
	})
}
