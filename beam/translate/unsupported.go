package translate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Refusal is an error about an unsupported feature or an invalid pipeline.
type Refusal struct {
	// URN and Transform identify the feature and its location. Either may be "".
	URN, Transform string
	// Why says what is wrong and what to do.
	Why string
}

func (r *Refusal) Error() string {
	var b strings.Builder
	b.WriteString("pipeline: ")
	if r.Transform != "" {
		fmt.Fprintf(&b, "transform %q: ", r.Transform)
	}
	if r.URN != "" {
		fmt.Fprintf(&b, "%s: ", r.URN)
	}
	b.WriteString(r.Why)
	return b.String()
}

// reject returns a Refusal for transform t.
func reject(t *pipepb.PTransform, format string, args ...any) error {
	return &Refusal{URN: t.GetSpec().GetUrn(), Transform: t.GetUniqueName(), Why: fmt.Sprintf(format, args...)}
}

// executor says who executes a transform.
type executor uint8

const (
	unknown executor = iota
	byRunner
	bySDK
	byEither // the SDK if it has no subtransforms, otherwise a composite
	never
)

// transforms lists the known primitives. Any other transform is treated as a composite.
var transforms = map[string]struct {
	by   executor
	kind Kind
}{
	urn.Impulse:                            {by: byRunner, kind: Impulse},
	urn.GroupByKey:                         {by: byRunner, kind: Group},
	urn.Flatten:                            {by: byRunner, kind: Flatten},
	urn.Reshuffle:                          {by: byRunner, kind: Reshuffle},
	urn.RedistributeArbitrarily:            {by: byRunner, kind: Reshuffle},
	urn.RedistributeByKey:                  {by: byRunner, kind: Reshuffle},
	urn.TestStream:                         {by: byRunner, kind: TestStream},
	urn.ParDo:                              {by: bySDK},
	urn.WindowInto:                         {by: bySDK},
	urn.MapWindows:                         {by: bySDK},
	urn.MergeWindows:                       {by: bySDK},
	urn.ToString:                           {by: bySDK},
	urn.CombinePerKeyPrecombine:            {by: bySDK},
	urn.CombinePerKeyMergeAccumulators:     {by: bySDK},
	urn.CombinePerKeyExtractOutputs:        {by: bySDK},
	urn.CombinePerKeyConvertToAccumulators: {by: bySDK},
	urn.SDFPair:                            {by: bySDK},
	urn.SDFSplit:                           {by: bySDK},
	urn.SDFProcess:                         {by: bySDK},
	urn.SDFTruncate:                        {by: bySDK},
	urn.CombineGroupedValues:               {by: byEither},
	urn.Read:                               {by: never},
}

// requirements lists the pipeline requirements that the runner supports.
var requirements = []string{
	urn.RequiresStatefulProcessing, urn.RequiresBundleFinalization, urn.RequiresStableInput,
	urn.RequiresTimeSortedInput, urn.RequiresSplittableDoFn, urn.RequiresOnWindowExpiration,
}

// environments lists the kinds of environment in which the runner can start workers.
var environments = []string{urn.EnvDocker, urn.EnvProcess, urn.EnvExternal, urn.EnvAnyof}

// checkRequirements rejects unsupported requirements.
func checkRequirements(p *pipepb.Pipeline) error {
	var errs []error
	for _, r := range p.GetRequirements() {
		if !slices.Contains(requirements, r) {
			errs = append(errs, &Refusal{URN: r, Why: "the pipeline has a requirement that this runner does not support; it supports " + strings.Join(requirements, ", ")})
		}
	}
	return errors.Join(errs...)
}

// checkEnvironment rejects an environment in which the runner cannot start workers.
func checkEnvironment(id string, e *pipepb.Environment) *Refusal {
	if !slices.Contains(environments, e.GetUrn()) {
		return &Refusal{URN: e.GetUrn(), Why: fmt.Sprintf("environment %q is of an unknown kind; set environment_type to LOOPBACK, EXTERNAL, PROCESS or DOCKER", id)}
	}
	if e.GetUrn() != urn.EnvAnyof {
		return nil
	}
	any := new(pipepb.AnyOfEnvironmentPayload)
	if err := proto.Unmarshal(e.GetPayload(), any); err != nil {
		return &Refusal{URN: e.GetUrn(), Why: fmt.Sprintf("environment %q: its payload is malformed: %v", id, err)}
	}
	for _, one := range any.GetEnvironments() {
		if one.GetUrn() != urn.EnvAnyof && slices.Contains(environments, one.GetUrn()) {
			return nil
		}
	}
	return &Refusal{URN: e.GetUrn(), Why: fmt.Sprintf("environment %q: none of its choices is docker, process or external", id)}
}

// sorted returns m's keys in sorted order.
func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
