package jobservice

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const (
	// maxStates limits the retained state changes, because a job in a restart loop produces them indefinitely.
	maxStates = 64
	// eventBytes is the memory overhead of an event apart from its text.
	eventBytes = 128
)

// event is a state change or a message.
type event struct {
	seq        uint64
	at         time.Time
	state      State // UNSPECIFIED for a message
	importance Importance
	text       string
}

// history retains a job's most recent and most important events.
type history struct {
	max, bytes int
	last       uint64 // seq of the latest event
	// queues has one queue of messages per importance, and a last queue for states. Each is sorted by seq.
	queues [jobpb.JobMessage_JOB_MESSAGE_ERROR + 2][]event
}

const stateQueue = int(jobpb.JobMessage_JOB_MESSAGE_ERROR) + 1

func newHistory(max int) *history { return &history{max: max} }

// current returns the latest state.
func (h *history) current() event {
	q := h.queues[stateQueue]
	return q[len(q)-1]
}

func (h *history) addState(at time.Time, s State) {
	h.last++
	q := append(h.queues[stateQueue], event{seq: h.last, at: at, state: s})
	if len(q) > maxStates {
		q = slices.Delete(q, 0, len(q)-maxStates)
	}
	h.queues[stateQueue] = q
}

func (h *history) addMessage(at time.Time, i Importance, text string) {
	if i <= jobpb.JobMessage_MESSAGE_IMPORTANCE_UNSPECIFIED || i > jobpb.JobMessage_JOB_MESSAGE_ERROR {
		i = jobpb.JobMessage_JOB_MESSAGE_BASIC
	}
	h.last++
	e := event{seq: h.last, at: at, importance: i, text: shorten(text, h.max/8)}
	h.queues[i] = append(h.queues[i], e)
	h.bytes += e.cost()
	for q := 0; h.bytes > h.max && q < stateQueue; {
		if len(h.queues[q]) == 0 {
			q++
			continue
		}
		h.bytes -= h.queues[q][0].cost()
		h.queues[q][0] = event{}
		h.queues[q] = h.queues[q][1:]
	}
}

func (e *event) cost() int { return len(e.text) + eventBytes }

// since returns up to n events after seq, in order.
func (h *history) since(seq uint64, n int) []event {
	var at [len(h.queues)]int
	for i, q := range h.queues {
		at[i], _ = slices.BinarySearchFunc(q, seq+1, func(e event, seq uint64) int { return int(int64(e.seq - seq)) })
	}
	var out []event
	for len(out) < n {
		best := -1
		for i, q := range h.queues {
			if at[i] < len(q) && (best < 0 || q[at[i]].seq < h.queues[best][at[best]].seq) {
				best = i
			}
		}
		if best < 0 {
			break
		}
		out = append(out, h.queues[best][at[best]])
		at[best]++
	}
	return out
}

// shorten removes the middle of a string longer than max bytes, because the useful part of a stack trace is at its
// start or its end. The result is valid UTF-8.
func shorten(text string, max int) string {
	if len(text) > max {
		head, tail := text[:max/2], text[len(text)-max/2:]
		text = fmt.Sprintf("%s\n… %d bytes omitted …\n%s", head, len(text)-len(head)-len(tail), tail)
	}
	return strings.ToValidUTF8(text, "�")
}

func (e *event) stateEvent() *jobpb.JobStateEvent {
	return &jobpb.JobStateEvent{State: e.state, Timestamp: timestamppb.New(e.at)}
}

// response converts an event for the message stream.
func (e *event) response() *jobpb.JobMessagesResponse {
	if e.state != jobpb.JobState_UNSPECIFIED {
		return &jobpb.JobMessagesResponse{Response: &jobpb.JobMessagesResponse_StateResponse{StateResponse: e.stateEvent()}}
	}
	return &jobpb.JobMessagesResponse{Response: &jobpb.JobMessagesResponse_MessageResponse{MessageResponse: &jobpb.JobMessage{
		MessageId: strconv.FormatUint(e.seq, 10), Time: e.at.UTC().Format("2006-01-02T15:04:05.000Z"), Importance: e.importance, MessageText: e.text}}}
}

// gap returns the message that replaces n discarded messages before e.
func (e *event) gap(n uint64) *jobpb.JobMessagesResponse {
	g := event{seq: e.seq - 1, at: e.at, importance: jobpb.JobMessage_JOB_MESSAGE_DETAILED,
		text: fmt.Sprintf("%d earlier messages were discarded", n)}
	return g.response()
}
