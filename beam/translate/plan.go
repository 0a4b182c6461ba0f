package translate

import (
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/coder"
)

// Plan is the execution plan of a pipeline.
type Plan struct {
	// Steps are in topological order.
	Steps []*Step
	// Collections are the PCollections that pass between steps, by id.
	Collections map[string]*Collection
	// Environments are the environments that stages use, by id.
	Environments map[string]*pipepb.Environment
}

// Kind is the kind of a step.
type Kind uint8

// The kinds of steps. The runner itself executes all but Run.
const (
	Run Kind = iota
	Impulse
	Group
	Flatten
	Reshuffle
	TestStream
)

var kinds = [...]string{"stage", "impulse", "group", "flatten", "reshuffle", "test stream"}

func (k Kind) String() string { return kinds[k] }

// Exchange is how a step's input is partitioned among its tasks.
type Exchange uint8

// The exchanges.
const (
	// Forward leaves elements in their task.
	Forward Exchange = iota
	// ByKey sends all elements of a key to the same task.
	ByKey
	// Spread rebalances elements across all tasks.
	Spread
)

var exchanges = [...]string{"forward", "by key", "spread"}

func (e Exchange) String() string { return exchanges[e] }

// Step is a part of the plan that becomes one operator.
type Step struct {
	// Name is unique in the plan and stable across submissions: see invariant 5.
	Name string
	Kind Kind
	// Inputs and Outputs are collection ids, without side inputs. Only a Flatten has several inputs, and they may repeat.
	Inputs, Outputs []string
	// Exchange is the partitioning of the inputs.
	Exchange Exchange

	Stage *Stage   // set for Run
	Merge *Merging // set for a Group whose windows a worker merges
	// Tags maps a TestStream's tags to its outputs. Test is its payload, with elements in the wire encoding.
	Tags    map[string]string
	Test    *pipepb.TestStreamPayload
	codings map[string]testCoding // by tag
	// Duplicates says that a reshuffle may duplicate elements.
	Duplicates bool
}

// Collection is a PCollection that passes between steps.
type Collection struct {
	ID, Name string
	// Value is the runner coder of the values, and Windowed that of the windowed values. sdkCoder is the id of the
	// coder that workers use for the windowed values.
	Value, Windowed *coder.Coder
	sdkCoder        string
	// Windowing is the windowing strategy, with the wire's window coder.
	Windowing *pipepb.WindowingStrategy
	// Python says that the strategy comes from the Python SDK: see window.CompilePython.
	Python  bool
	Bounded bool
}

// Stage is a fused set of transforms that a worker executes.
type Stage struct {
	Environment string
	Transforms  []Transform
	Bundle      *Bundle
	// Truncate is the bundle that truncates restrictions when the job is drained. Its input and its output are both the
	// stage's input. Only a splittable stage has it, and only if its SDK has the capability.
	Truncate *Bundle

	Sides  []Side
	States []State
	Timers []Timer

	// Keyed says that the input is a KV, and that the stage has state or timers for each key.
	Keyed bool
	// Splittable is the id of the transform that processes sized restrictions, or "".
	Splittable string
	// Unbounded says that the splittable transform's output is unbounded.
	Unbounded bool
	// StableInput requires that a failed bundle is retried with exactly the same elements. SortedInput requires each
	// key's elements in timestamp order.
	StableInput, SortedInput bool
	// Finalises says that a transform requests bundle finalization.
	Finalises bool
}

// Transform is one of a stage's transforms.
type Transform struct{ ID, Name, URN string }

// Bundle is the template of a stage's ProcessBundleDescriptor.
type Bundle struct {
	desc *fnpb.ProcessBundleDescriptor
	// Source is the id of the data source transform.
	Source string
	Sinks  []Sink
	// Backed says that the input comes from a GroupByKey and has state-backed iterables, whose remainder the worker
	// reads over the state channel.
	Backed bool
	timers bool
	coders map[string]string // the coder of each data source and sink, by transform id
}

// Sink is an output of a bundle.
type Sink struct {
	// Transform is the id of the data sink, and Collection the collection that it feeds. Collection is "" if the step
	// itself consumes the output.
	Transform, Collection string
}

// Side is a side input.
type Side struct {
	// Transform and Local identify the side input in state requests.
	Transform, Local string
	Collection       string
	// Access is the URN of the access pattern.
	Access string
}

// State is a user state of a transform.
type State struct {
	Transform, Local string
	// Protocol is the URN of the user state protocol.
	Protocol string
	// Key is the runner coder of a multimap's keys, and Value that of the elements. Each is nil if the state has none.
	Key, Value *coder.Coder
}

// Timer is a timer family of a transform.
type Timer struct {
	Transform, Family string
	Domain            pipepb.TimeDomain_Enum
	Coder             *coder.Coder
	// Expiration marks the OnWindowExpiration timer, which the runner itself sets for the window's expiry.
	Expiration bool
}

// Descriptor returns the bundle's descriptor with the given id, and with all services at endpoint.
func (b *Bundle) Descriptor(id string, endpoint *pipepb.ApiServiceDescriptor) *fnpb.ProcessBundleDescriptor {
	d := proto.CloneOf(b.desc)
	d.Id = id
	for t, c := range b.coders {
		d.Transforms[t].Spec.Payload = marshal(&fnpb.RemoteGrpcPort{ApiServiceDescriptor: endpoint, CoderId: c})
	}
	d.StateApiServiceDescriptor = endpoint
	if b.timers {
		d.TimerApiServiceDescriptor = endpoint
	}
	return d
}

// marshal encodes a message that this package built or decoded, so a failure is a bug.
func marshal(m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic("translate: " + err.Error())
	}
	return b
}
