package environment

import (
	"errors"
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// choice is how the workers of an environment are started. Exactly one of endpoint and command is set.
type choice struct {
	endpoint string // the address of an external worker pool
	params   map[string]string
	command  []string // the command, without the worker's own arguments
	env      map[string]string
	image    string   // if set, command is the docker client that runs this image
	mounts   []string // docker arguments that expose host files to the container
	// capabilities are those of the environment that was chosen.
	capabilities []string
}

// chooser selects a way to start an environment on this host.
type chooser struct {
	lookPath func(string) (string, error)
}

// maxDepth limits the nesting of ANYOF environments.
const maxDepth = 4

func (c chooser) choose(e *pipepb.Environment, level int) (choice, error) {
	r := choice{capabilities: e.GetCapabilities()}
	read := func(m proto.Message) error {
		if err := proto.Unmarshal(e.GetPayload(), m); err != nil {
			return fmt.Errorf("environment: payload of %s: %w", e.GetUrn(), err)
		}
		return nil
	}
	switch e.GetUrn() {
	case urn.EnvExternal:
		var p pipepb.ExternalPayload
		if err := read(&p); err != nil {
			return r, err
		}
		r.endpoint = p.GetEndpoint().GetUrl()
		r.params = p.GetParams()
		if r.endpoint == "" {
			return r, fmt.Errorf("environment: %s names no worker pool; give its host:port as --environment_config", urn.EnvExternal)
		}
		if p.GetEndpoint().GetAuthentication().GetUrn() != "" {
			return r, fmt.Errorf("environment: the worker pool %s of %s requires authentication %s, which is not supported",
				r.endpoint, urn.EnvExternal, p.GetEndpoint().GetAuthentication().GetUrn())
		}
	case urn.EnvProcess:
		var p pipepb.ProcessPayload
		if err := read(&p); err != nil {
			return r, err
		}
		path, err := c.lookPath(p.GetCommand())
		if err != nil {
			return r, fmt.Errorf("environment: the command of %s must exist on each host that runs workers: %w", urn.EnvProcess, err)
		}
		r.command = []string{path}
		r.env = p.GetEnv()
	case urn.EnvDocker:
		var p pipepb.DockerPayload
		if err := read(&p); err != nil {
			return r, err
		}
		path, err := c.lookPath("docker")
		if err != nil {
			return r, fmt.Errorf("environment: %s needs a docker client on each host that runs workers, "+
				"or start the pipeline with --environment_type=LOOPBACK, PROCESS or EXTERNAL: %w", urn.EnvDocker, err)
		}
		if r.image = p.GetContainerImage(); r.image == "" {
			return r, fmt.Errorf("environment: %s names no image", urn.EnvDocker)
		}
		r.command = []string{path}
	case urn.EnvAnyof:
		return c.any(e, level, read)
	case urn.EnvDefault, "":
		return r, fmt.Errorf("environment: %q selects the runner's default environment, but there is none; "+
			"start the pipeline with --environment_type", e.GetUrn())
	default:
		return r, fmt.Errorf("environment: %q is not supported; use %s, %s, %s or %s", e.GetUrn(),
			urn.EnvExternal, urn.EnvProcess, urn.EnvDocker, urn.EnvAnyof)
	}
	return r, nil
}

// any selects the first alternative that can be started.
func (c chooser) any(e *pipepb.Environment, level int, read func(proto.Message) error) (choice, error) {
	var p pipepb.AnyOfEnvironmentPayload
	if err := read(&p); err != nil {
		return choice{}, err
	}
	if level >= maxDepth {
		return choice{}, fmt.Errorf("environment: %s is nested more than %d deep", urn.EnvAnyof, maxDepth)
	}
	var errs []error
	for _, option := range p.GetEnvironments() {
		r, err := c.choose(option, level+1)
		if err == nil {
			if len(r.capabilities) == 0 {
				r.capabilities = e.GetCapabilities()
			}
			return r, nil
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		return choice{}, fmt.Errorf("environment: %s lists no environments", urn.EnvAnyof)
	}
	return choice{}, fmt.Errorf("environment: none of the environments in %s can be started here: %w", urn.EnvAnyof, errors.Join(errs...))
}

// Workers returns the number of workers per process for an environment. asked is the pipeline option
// sdk_worker_parallelism. If it is zero, an SDK that uses all cores itself, as Go and Java do, gets one worker, and any
// other gets one per core.
func Workers(e *pipepb.Environment, asked, cores int) int {
	switch {
	case asked > 0:
		return asked
	case slices.Contains(e.GetCapabilities(), urn.ProtocolMultiCoreBundleProcessing):
		return 1
	}
	return max(1, cores)
}
