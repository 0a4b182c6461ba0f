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

// Refusal is what the runner cannot do, or what is wrong in a pipeline.
type Refusal struct {
	// URN and Transform say of what and where; either may be "".
	URN, Transform string
	// Why says what is refused and what to do.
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

// refuse is a refusal of transform t.
func refuse(t *pipepb.PTransform, format string, args ...any) error {
	return &Refusal{URN: t.GetSpec().GetUrn(), Transform: t.GetUniqueName(), Why: fmt.Sprintf(format, args...)}
}

// runs says who runs a transform.
type runs uint8

const (
	unknown runs = iota
	byRunner
	bySDK
	byEither // a leaf, if it has no subtransforms
	never
)

// transforms is the table of what is run. What is not in it is a composite.
var transforms = map[string]struct {
	by   runs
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

// requirements are those that stages keep.
var requirements = []string{
	urn.RequiresStatefulProcessing, urn.RequiresBundleFinalization, urn.RequiresStableInput,
	urn.RequiresTimeSortedInput, urn.RequiresSplittableDoFn, urn.RequiresOnWindowExpiration,
}

// environments are those in which workers can be had.
var environments = []string{urn.EnvDocker, urn.EnvProcess, urn.EnvExternal, urn.EnvAnyof}

// checkRequirements refuses what no stage keeps.
func checkRequirements(p *pipepb.Pipeline) error {
	var errs []error
	for _, r := range p.GetRequirements() {
		if !slices.Contains(requirements, r) {
			errs = append(errs, &Refusal{URN: r, Why: "the pipeline has a requirement that this runner does not support; it supports " + strings.Join(requirements, ", ")})
		}
	}
	return errors.Join(errs...)
}

// checkEnvironment refuses an environment without a way to get workers.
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

// sorted is m's keys in an order that is always the same.
func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
