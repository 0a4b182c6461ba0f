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
	// maxStates bounds how many states are kept. A job that is restarted for ever has
	// more than any client wants to see.
	maxStates = 64
	// eventBytes is what an event costs besides its text.
	eventBytes = 128
)

// event is a state, or a message.
type event struct {
	seq        uint64
	at         time.Time
	state      State // UNSPECIFIED of a message
	importance Importance
	text       string
}

// history is what a job has said, the newest and most important of it.
type history struct {
	max, bytes int
	last       uint64 // seq of the newest event
	// queues have messages by importance, the last one states. Each is in order.
	queues [jobpb.JobMessage_JOB_MESSAGE_ERROR + 2][]event
}

const stateQueue = int(jobpb.JobMessage_JOB_MESSAGE_ERROR) + 1

func newHistory(max int) *history { return &history{max: max} }

// current is the newest state.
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

// since appends up to n events after seq, in order.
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

// shorten cuts the middle out of a text that has more than max bytes: what matters of a
// trace is at its begin or at its end. The result is valid UTF-8.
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

// response is an event as the stream of messages has it.
func (e *event) response() *jobpb.JobMessagesResponse {
	if e.state != jobpb.JobState_UNSPECIFIED {
		return &jobpb.JobMessagesResponse{Response: &jobpb.JobMessagesResponse_StateResponse{StateResponse: e.stateEvent()}}
	}
	return &jobpb.JobMessagesResponse{Response: &jobpb.JobMessagesResponse_MessageResponse{MessageResponse: &jobpb.JobMessage{
		MessageId: strconv.FormatUint(e.seq, 10), Time: e.at.UTC().Format("2006-01-02T15:04:05.000Z"), Importance: e.importance, MessageText: e.text}}}
}

// gap stands for n messages before e that are not kept.
func (e *event) gap(n uint64) *jobpb.JobMessagesResponse {
	g := event{seq: e.seq - 1, at: e.at, importance: jobpb.JobMessage_JOB_MESSAGE_DETAILED,
		text: fmt.Sprintf("%d earlier messages were discarded", n)}
	return g.response()
}
