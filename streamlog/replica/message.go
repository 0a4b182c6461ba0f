package replica

import (
	"errors"
	"time"
)

type operation string

// The operations of a disk.
const (
	// opList returns the size of each replica.
	opList operation = "list"
	// opCreate creates an empty replica.
	opCreate operation = "create"
	// opAppend writes data at Position, which must be the replica's end.
	opAppend operation = "append"
	// opInspect returns the end of the replica's valid entries, and the condition of what follows them.
	opInspect operation = "inspect"
	// opRead returns the bytes from Position to End, without verifying them.
	opRead operation = "read"
	// opVerify returns the end of the valid entries that begin between Position and End, and makes them durable.
	opVerify operation = "verify"
	// opReadEntries returns the valid entries that begin between Position and End.
	opReadEntries operation = "read-entries"
	// opCopy writes data at Position of a closed fragment, and creates the replica if necessary.
	opCopy operation = "copy"
	// opConfirm succeeds if the replica exists, and its disk has not seen a later epoch.
	opConfirm operation = "confirm"
	// opDelete deletes a replica.
	opDelete operation = "delete"
)

const (
	// quickTimeout applies to the operations for which clients wait, and slowTimeout to the others.
	quickTimeout = 5 * time.Second
	slowTimeout  = time.Minute
	// grace is how long a quorum waits for the remaining nodes, where they are useful but not necessary.
	grace = 200 * time.Millisecond
	// chunkSize is the amount of data that one request copies or verifies, unless an entry is larger.
	chunkSize = 4 << 20
)

// transferTime extends a timeout for a large entry, such as the snapshot of large tables.
func transferTime(size int64) time.Duration {
	return time.Duration(min(size, maxMessage)/(16<<20)) * time.Second
}

func (r *request) timeout() time.Duration {
	return r.Op.timeout() + transferTime(max(int64(len(r.data)), r.End-r.Position))
}

func (op operation) timeout() time.Duration {
	if op == opCreate || op == opAppend || op == opRead || op == opConfirm {
		return quickTimeout
	}
	return slowTimeout
}

// request is a message from the leader to a disk. Positions are those of the whole file.
type request struct {
	Op operation `json:"op"`
	// Catalog and Node keep a request from being executed by another disk that has taken over the address.
	Catalog string `json:"catalog"`
	Node    string `json:"node"`
	Shard   int    `json:"shard,omitempty"`
	Epoch   uint64 `json:"epoch"`
	// Sequence numbers the requests of an epoch.
	Sequence uint64 `json:"sequence"`
	Fragment uint64 `json:"fragment,omitempty"`
	// Start is the position of the fragment's first byte.
	Start    int64 `json:"start,omitempty"`
	Position int64 `json:"position,omitempty"`
	End      int64 `json:"end,omitempty"`

	data []byte
	// into, if it is large enough, receives the data of the reply.
	into []byte
	// rare means that the connection is not worth keeping.
	rare bool
}

func (r *request) invalidPositions() bool {
	return r.Start < 0 || r.Position != 0 && r.Position < r.Start || r.End != 0 && (r.End < r.Position || r.End-r.Position > maxMessage)
}

// condition says what follows the valid entries of a replica.
type condition string

const (
	// intact means that nothing follows.
	intact condition = "intact"
	// torn means that one invalid entry follows. Its write was interrupted, or it has been damaged since.
	torn condition = "torn"
	// damaged means that the replica has lost data, or is missing.
	damaged condition = "damaged"
)

// reply is the outcome of a request.
type reply struct {
	End       int64     `json:"end,omitempty"`
	Condition condition `json:"condition,omitempty"`
	// Corrupt means that an invalid entry begins at End.
	Corrupt bool `json:"corrupt,omitempty"`
	// Free is the disk's free space, in reply to opList and opCreate.
	Free int64 `json:"free,omitempty"`

	request *request
	data    []byte
	err     error
}

// errAbsent means that the disk works, but lacks the requested data.
var errAbsent = errors.New("the replica is missing or incomplete")

// port connects one activity of the leader to the disks and the catalog.
type port interface {
	// send starts a request. The appends to one replica are executed in order, and fail after one of them has failed.
	send(*request)
	// receive returns the next reply to a request that send has started, or false if none arrives in time.
	receive(wait time.Duration) (reply, bool)
	// call executes a request and returns its reply.
	call(*request) reply
	commit(Change) error
}
