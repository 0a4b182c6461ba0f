package registry

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/unpack"
)

// Level is the highest level of commands that this release supports. It rises with a new command, and with a new
// meaning of an old one. A leader must not send a command above the level of the oldest server.
const Level = ShardLevel

// Command is a state change to be committed through Raft. Only types of this package implement it.
type Command interface {
	// kind returns the command's name in the log, which must never change.
	kind() string
	// apply validates the command against the state and, if it is valid, applies it.
	apply(*change) error
}

// RegisterNode registers an agent that is new, has returned or has changed. It is idempotent.
type RegisterNode struct {
	Node api.Node `json:"node"`
	// Fresh is true if the agent has just started and runs nothing. Its earlier allocations are lost.
	Fresh bool `json:"fresh,omitempty"`
	// Life is the agent's incarnation number, which counts its starts. A higher number than the stored one implies
	// Fresh, and a lower one is rejected as stale. 0 means that the agent does not count.
	Life uint64 `json:"life,omitempty"`
}

// SetNodeStatus changes an agent's status, for example after a lease expiry, a departure or a drain request. If the
// agent is lost or has left, so are its allocations. A node that was draining or drained is drained again when it
// returns, unless it was set to ready in the meantime.
type SetNodeStatus struct {
	Node   api.NodeID     `json:"node"`
	Status api.NodeStatus `json:"status"`
	Reason string         `json:"reason,omitempty"`
	// DrainBy is the deadline for NodeDraining; see Node.
	DrainBy int64 `json:"drain_by,omitempty"`
	// At is the index of the view that the decision was based on. 0 marks a user's request, which is unconditional.
	At uint64 `json:"at,omitempty"`
}

// SubmitJob creates a job, or a new version of it.
type SubmitJob struct {
	Spec api.JobSpec `json:"spec"`
	// Request is an idempotency key: a repeated submission returns the version that the first one created.
	Request string `json:"request,omitempty"`
	// If is the version that the job must currently have. 0 means no condition.
	If uint64 `json:"if,omitempty"`
	// New rejects the submission if the job exists and has not ended.
	New bool `json:"new,omitempty"`
}

// SetWish sets a job's desired state. WishRun restarts a job that has ended. With Save, it requests a savepoint of a
// job that keeps running.
type SetWish struct {
	Job  string   `json:"job"`
	Wish api.Wish `json:"wish"`
	// Save requests a savepoint at Where. WishSave implies it.
	Save  bool   `json:"save,omitempty"`
	Where string `json:"where,omitempty"`
}

// SetScale sets a job's desired parallelism. A user sends it, or the autoscaler within the user's bounds.
type SetScale struct {
	Job    string `json:"job"`
	Scale  Scale  `json:"scale"`
	Reason string `json:"reason,omitempty"`
	// At is as in SetNodeStatus.
	At uint64 `json:"at,omitempty"`
}

// PutAllocs applies the leader's plan for one job, atomically.
type PutAllocs struct {
	Job string `json:"job"`
	// At is the index of the view that the plan was based on.
	At uint64 `json:"at"`
	// Place lists new allocations.
	Place []api.Alloc `json:"place,omitempty"`
	// Stop lists the allocations to stop.
	Stop []api.AllocID `json:"stop,omitempty"`
	// Status is the job's new status, or empty for no change.
	Status api.JobStatus `json:"status,omitempty"`
	Reason string        `json:"reason,omitempty"`
}

// UpdateAllocs is an agent's report on its executors. It is idempotent.
type UpdateAllocs struct {
	Node     api.NodeID        `json:"node"`
	Statuses []api.AllocStatus `json:"statuses"`
}

// AddSavepoint records a completed or failed savepoint.
type AddSavepoint struct {
	Job       string    `json:"job"`
	Savepoint Savepoint `json:"savepoint"`
	// Request is the Save.Request that this savepoint answers, or 0.
	Request uint64 `json:"request,omitempty"`
	// Error is the reason why the savepoint failed.
	Error string `json:"error,omitempty"`
}

// DeleteSavepoint removes a savepoint from the job's list.
type DeleteSavepoint struct {
	Job   string `json:"job"`
	Where string `json:"where"`
}

// PutArtifact records a program that the servers store. It is idempotent.
type PutArtifact struct {
	Hash string `json:"hash"`
	Size int64  `json:"size"`
	Name string `json:"name,omitempty"`
}

// DeleteArtifact removes a program that no job version or schedule uses.
type DeleteArtifact struct {
	Hash string `json:"hash"`
}

// ForgetJob removes a job that has ended.
type ForgetJob struct {
	Job string `json:"job"`
}

// AddEvent adds an event to a job or to the cluster.
type AddEvent struct {
	Job  string     `json:"job,omitempty"`
	Node api.NodeID `json:"node,omitempty"`
	Kind string     `json:"kind"`
	Text string     `json:"text"`
}

func (*RegisterNode) kind() string    { return "register_node" }
func (*SetNodeStatus) kind() string   { return "set_node_status" }
func (*SubmitJob) kind() string       { return "submit_job" }
func (*SetWish) kind() string         { return "set_wish" }
func (*SetScale) kind() string        { return "set_scale" }
func (*PutAllocs) kind() string       { return "put_allocs" }
func (*UpdateAllocs) kind() string    { return "update_allocs" }
func (*AddSavepoint) kind() string    { return "add_savepoint" }
func (*DeleteSavepoint) kind() string { return "delete_savepoint" }
func (*PutArtifact) kind() string     { return "put_artifact" }
func (*DeleteArtifact) kind() string  { return "delete_artifact" }
func (*ForgetJob) kind() string       { return "forget_job" }
func (*AddEvent) kind() string        { return "add_event" }

// newCommand returns an empty command of the given kind, or nil if this release does not know the kind.
func newCommand(kind string) Command {
	switch kind {
	case "register_node":
		return new(RegisterNode)
	case "set_node_status":
		return new(SetNodeStatus)
	case "remove_node":
		return new(RemoveNode)
	case "submit_job":
		return new(SubmitJob)
	case "set_wish":
		return new(SetWish)
	case "set_scale":
		return new(SetScale)
	case "put_allocs":
		return new(PutAllocs)
	case "update_allocs":
		return new(UpdateAllocs)
	case "add_savepoint":
		return new(AddSavepoint)
	case "delete_savepoint":
		return new(DeleteSavepoint)
	case "put_artifact":
		return new(PutArtifact)
	case "delete_artifact":
		return new(DeleteArtifact)
	case "forget_job":
		return new(ForgetJob)
	case "add_event":
		return new(AddEvent)
	case "put_storage_move":
		return new(PutStorageMove)
	case "claim_streams":
		return new(ClaimStreams)
	case "change_streams":
		return new(ChangeStreams)
	case "spread_streams":
		return new(SpreadStreams)
	case "assign_shard":
		return new(AssignShard)
	case "claim_shard":
		return new(ClaimShard)
	case "change_shard":
		return new(ChangeShard)
	case "import_job":
		return new(ImportJob)
	case "import_schedule":
		return new(ImportSchedule)
	case "put_schedule":
		return new(PutSchedule)
	case "pause_schedule":
		return new(PauseSchedule)
	case "delete_schedule":
		return new(DeleteSchedule)
	case "run_schedule":
		return new(RunSchedule)
	}
	return nil
}

// entry is the envelope of a command in the log. See docs/format/cluster-log.md.
type entry struct {
	Level int    `json:"level"`
	Kind  string `json:"kind"`
	// Time is when the command was proposed, in Unix microseconds. It is the state machine's only clock.
	Time int64              `json:"time"`
	By   string             `json:"by,omitempty"`
	Body msgpack.RawMessage `json:"body"`
}

// Encode encodes a command as a log entry. time is in Unix microseconds. by is the author, for events and listings.
func Encode(c Command, time int64, by string) ([]byte, error) {
	body, err := marshal(c)
	if err != nil {
		return nil, fmt.Errorf("registry: encode %s: %w", c.kind(), err)
	}
	data, err := marshal(&entry{Level: levelOf(c), Kind: c.kind(), Time: time, By: api.Shorten(by, MaxName), Body: body})
	if err != nil {
		return nil, fmt.Errorf("registry: encode %s: %w", c.kind(), err)
	}
	if len(data) > MaxEntry {
		return nil, rejectf(ErrLimit, "%s has %d bytes, and an entry can have at most %d: split it",
			c.kind(), len(data), MaxEntry)
	}
	return data, nil
}

// Check returns an error unless data is an entry that this release can apply. The leader calls it before appending a
// forwarded entry to the log.
func Check(data []byte) error {
	_, _, err := decode(data)
	return err
}

// decode decodes an entry. If the error is ErrNewer, e.Kind is valid.
func decode(data []byte) (e entry, c Command, err error) {
	if len(data) > MaxEntry {
		return e, nil, rejectf(ErrForm, "%d bytes, and an entry has at most %d", len(data), MaxEntry)
	}
	if err := unmarshal(data, &e); err != nil {
		return e, nil, rejectf(ErrForm, "entry: %w", err)
	}
	if e.Level < 1 || e.Kind == "" || len(e.Kind) > MaxName || len(e.By) > MaxName {
		return e, nil, rejectf(ErrForm, "entry: level %d, kind %.40q", e.Level, e.Kind)
	}
	if e.Level > Level {
		return e, nil, rejectf(ErrNewer, "%s has level %d, and this release supports up to %d: upgrade this server",
			e.Kind, e.Level, Level)
	}
	if c = newCommand(e.Kind); c == nil {
		return e, nil, rejectf(ErrNewer, "the command %.40q is not supported by this release: upgrade this server", e.Kind)
	}
	if err := unmarshal(e.Body, c); err != nil {
		return e, nil, rejectf(ErrForm, "%s: %w", e.Kind, err)
	}
	return e, c, nil
}

// marshal encodes v as a map keyed by field names. Equal values give equal bytes.
func marshal(v any) ([]byte, error) {
	var buf bytes.Buffer
	e := msgpack.NewEncoder(&buf)
	e.UseCompactInts(true)
	e.SetSortMapKeys(true)
	e.SetCustomStructTag("json")
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

// unmarshal decodes one value, and ignores unknown fields.
func unmarshal(data []byte, v any) error {
	if len(data) == 0 {
		return errors.New("it is empty")
	}
	if data[0]&0xf0 != 0x80 && data[0] != 0xde && data[0] != 0xdf {
		return errors.New("it is not a map")
	}
	if err := (unpack.Limits{Depth: 16, Values: 1 << 18}).Check(data); err != nil {
		return err
	}
	d := msgpack.NewDecoder(bytes.NewReader(data))
	d.SetCustomStructTag("json")
	return d.Decode(v)
}
