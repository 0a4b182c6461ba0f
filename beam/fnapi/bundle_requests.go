package fnapi

import (
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// Split sends a split request, which asks the worker to keep only a part of the bundle's work. An empty response means
// that the worker did not split. f must not block.
func (b *Bundle) Split(desired map[string]*fnpb.ProcessBundleSplitRequest_DesiredSplit, f func(*fnpb.ProcessBundleSplitResponse, error)) {
	r := &fnpb.InstructionRequest{Request: &fnpb.InstructionRequest_ProcessBundleSplit{
		ProcessBundleSplit: &fnpb.ProcessBundleSplitRequest{InstructionId: b.id, DesiredSplits: desired}}}
	b.w.call(r, func(r *fnpb.InstructionResponse, err error) {
		if err = b.responseError(r, err); err != nil {
			f(nil, err)
			return
		}
		if r.GetProcessBundleSplit() == nil {
			f(nil, b.w.wrongResponse(r, "a split"))
			return
		}
		f(r.GetProcessBundleSplit(), nil)
	})
}

// Finalize tells the worker that the bundle's output is committed. Call it after Done, if the result requests
// finalization. f must not block.
func (b *Bundle) Finalize(f func(error)) {
	r := &fnpb.InstructionRequest{Request: &fnpb.InstructionRequest_FinalizeBundle{
		FinalizeBundle: &fnpb.FinalizeBundleRequest{InstructionId: b.id}}}
	b.w.call(r, func(r *fnpb.InstructionResponse, err error) {
		if err = b.responseError(r, err); err == nil && r.GetFinalizeBundle() == nil {
			err = b.w.wrongResponse(r, "a finalization")
		}
		f(err)
	})
}

// responseError returns the error, if any, of a response to a request about the bundle.
func (b *Bundle) responseError(r *fnpb.InstructionResponse, err error) error {
	switch {
	case err != nil:
		return b.wrap(err, true)
	case r.GetError() != "":
		return b.wrap(instructionError(r), false)
	}
	return nil
}

// abandonInput discards an abandoned bundle's buffered input, and tells the worker that the input has ended.
func (b *Bundle) abandonInput() {
	b.free()
	if b.closed {
		return
	}
	if b.embedding != nil {
		// The request has not been sent yet.
		b.closed = true
		b.embedding = nil
		b.w.mu.Lock()
		delete(b.w.mu.callbacks, b.id)
		b.w.mu.Unlock()
		b.unregister()
		return
	}
	b.CloseInput()
}
