package session

import (
	"context"
	"fmt"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// shipment is what the coordinator of a job sends to its executors, which run the same release. It has no table
// options: executors take those from the script, and substitute their own secrets.
type shipment struct {
	// Plan is the encoded physical plan.
	Plan []byte
	// Stored is the graph's record of its plans, for checkpoints.
	Stored []byte
	// Tables holds the memory tables that the plan reads. Computing them again could give other rows.
	Tables map[string]*exec.Stored
	// Target has the columns of the first target, which CREATE TABLE … AS derives from its query.
	Target []table.Column
	// Discovered has the definitions of the streams that the script names without defining them. They have no secrets.
	Discovered []string
}

// maxShipment is the maximum size of an encoded shipment. It must fit in one message between executors.
const maxShipment = 48 << 20

// ShipJob serialises a job that this session has prepared, for [Session.LoadJob].
func (n *Session) ShipJob(job *Job) ([]byte, error) {
	if job.physical == nil {
		return msgpack.Marshal(&shipment{}) // The script has all of a REPLICATE.
	}
	plan, err := physical.Encode(job.physical)
	if err != nil {
		return nil, err
	}
	s := shipment{Plan: plan, Stored: job.Plan.Graph.StoredPlans(), Tables: map[string]*exec.Stored{}}
	target, _, err := n.definition(n.catalog.Table(job.physical.Sinks()[0].Sink.Table))
	if err != nil {
		return nil, err
	}
	s.Target = target.Schema.Columns
	for _, t := range n.discovered {
		s.Discovered = append(s.Discovered, parse.Print(t))
	}
	var at parse.Place
	for _, scan := range job.physical.Scans() {
		name := strings.Join(scan.From.Name, ".")
		if t := n.catalog.MemoryTable(name); t != nil {
			s.Tables[name] = &t.Stored
			at = scan.Place
		}
	}
	data, err := msgpack.Marshal(&s)
	if err == nil && len(data) > maxShipment {
		return nil, parse.Errorf(at, "",
			"the job's plan and its tables without a connector take %d MB, and the limit on a cluster is %d MB",
			len(data)>>20, maxShipment>>20).Instead("use CREATE VIEW instead of CREATE TABLE … AS")
	}
	return data, err
}

// LoadJob builds the graph of a job from its script and the result of [Session.ShipJob]. It compiles nothing, so the
// graph equals the coordinator's whatever the clock or the tables' statistics say.
func (n *Session) LoadJob(ctx context.Context, text string, shipped []byte) (_ *graph.Plan, err error) {
	defer n.substituted.maskIn(&err)
	var s shipment
	if err := unpack.Unmarshal(shipped, &s); err != nil {
		return nil, fmt.Errorf("decoding the plan: %w", err)
	}
	before, job, err := splitJobScript(text)
	if err != nil {
		return nil, err
	}
	for _, statement := range before {
		if c, ok := statement.(*parse.CreateCatalog); ok {
			if err := n.createCatalog(c); err != nil {
				return nil, err
			}
		}
	}
	if job.replicate != nil {
		return n.planReplication(job.replicate)
	}
	plan, err := physical.Decode(s.Plan)
	if err != nil {
		return nil, err
	}
	for name, t := range s.Tables {
		n.catalog.PutMemoryTable(name, &memoryTable{Stored: *t})
	}
	for _, statement := range before { // The plan refers to no view, and settings are for the coordinator.
		if t, ok := statement.(*parse.CreateTable); ok && t.Options != nil {
			if t.Query != nil && t.Columns == nil {
				if t.Columns, err = declare(t.Place, s.Target); err != nil {
					return nil, err
				}
			}
			if err := n.runBeforeJob(ctx, t); err != nil {
				return nil, err
			}
		}
	}
	n.forgetDiscovered()
	discovered, err := parse.Parse(strings.Join(s.Discovered, ";"))
	for i := 0; i < len(discovered) && err == nil; i++ {
		err = n.Run(ctx, discovered[i], nil)
	}
	if err != nil {
		return nil, err
	}
	if err := compile.Resolve(ctx, n, plan); err != nil {
		return nil, err
	}
	g, err := n.insertGraph(plan, job.inserts)
	if err != nil {
		return nil, err
	}
	if s.Stored != nil {
		g.SQL = &graph.SQL{Plans: s.Stored}
	}
	return n.planGraph(g)
}
