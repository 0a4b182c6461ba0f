package fnapi

import (
	"fmt"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// completion tracks what must still arrive before a bundle has succeeded.
type completion struct {
	streams     []Stream
	last        []bool // whether each stream has ended
	open        int    // the number of streams that have not ended
	response    *fnpb.ProcessBundleResponse
	idsResolved bool // the short ids of the metrics are resolved
}

func newCompletion(outputs []Stream) completion {
	return completion{streams: outputs, last: make([]bool, len(outputs)), open: len(outputs)}
}

// checkOpen returns an error if stream i has ended.
func (e *completion) checkOpen(i int) error {
	if e.last[i] {
		return fmt.Errorf("output of %s after the end of its stream", e.streams[i])
	}
	return nil
}

// end marks stream i as ended. The end may arrive twice concurrently: embedded in the response, and on the data channel.
func (e *completion) end(i int) {
	if !e.last[i] {
		e.last[i] = true
		e.open--
	}
}

// complete reports whether everything has arrived.
func (e *completion) complete() bool { return e.open == 0 && e.response != nil && e.idsResolved }

// response handles the ProcessBundle response.
func (b *Bundle) response(r *fnpb.InstructionResponse, err error) {
	b.mu.Lock()
	b.mu.responded = true
	ended := b.mu.ended
	b.mu.Unlock()
	switch {
	case ended:
		b.unregister()
	case err != nil:
		b.end(nil, b.wrap(err, true))
	case r.GetError() != "":
		b.end(nil, b.wrap(instructionError(r), false))
	case r.GetProcessBundle() == nil:
		_ = b.w.wrongResponse(r, "a bundle")
		b.end(nil, b.wrap(fmt.Errorf("the response is %T", r.GetResponse()), true))
	default:
		b.responded(r.GetProcessBundle())
	}
}

func (b *Bundle) responded(r *fnpb.ProcessBundleResponse) {
	if err := b.embedded(r.GetElements()); err != nil {
		b.w.Fail(err)
		return
	}
	b.mu.Lock()
	b.mu.completion.response = r
	b.mu.Unlock()
	b.w.resolveShortIDs(r.GetMonitoringData(), func(err error) {
		if err != nil {
			b.end(nil, b.wrap(err, true))
			return
		}
		b.mu.Lock()
		b.mu.idsResolved = true
		b.mu.Unlock()
		b.endIfComplete()
	})
}

// embedded delivers the output that is embedded in the response.
func (b *Bundle) embedded(e *fnpb.Elements) error {
	for _, d := range e.GetData() {
		p := part{transform: []byte(d.GetTransformId()), data: d.GetData(), last: d.GetIsLast()}
		if err := b.deliver(&p, nil); err != nil {
			return err
		}
	}
	for _, t := range e.GetTimers() {
		p := part{transform: []byte(t.GetTransformId()), family: []byte(t.GetTimerFamilyId()), data: t.GetTimers(), timers: true, last: t.GetIsLast()}
		if err := b.deliver(&p, nil); err != nil {
			return err
		}
	}
	return nil
}

// endIfComplete ends the bundle successfully if everything has arrived.
func (b *Bundle) endIfComplete() {
	b.mu.Lock()
	complete, r := b.mu.complete(), b.mu.response
	b.mu.Unlock()
	if !complete {
		return
	}
	b.end(&Result{
		Residuals: r.GetResidualRoots(),
		Finalize:  r.GetRequiresFinalization(),
		Metrics:   b.w.metrics(r.GetMonitoringInfos(), r.GetMonitoringData()),
	}, nil)
}
