package fnapi

import (
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// Split asks the worker to keep only a part of the bundle's work. An empty answer says that
// it keeps all. The function may not wait.
func (b *Bundle) Split(desired map[string]*fnpb.ProcessBundleSplitRequest_DesiredSplit, f func(*fnpb.ProcessBundleSplitResponse, error)) {
	r := &fnpb.InstructionRequest{Request: &fnpb.InstructionRequest_ProcessBundleSplit{
		ProcessBundleSplit: &fnpb.ProcessBundleSplitRequest{InstructionId: b.id, DesiredSplits: desired}}}
	b.w.ask(r, func(r *fnpb.InstructionResponse, err error) {
		if err = b.refused(r, err); err != nil {
			f(nil, err)
			return
		}
		if r.GetProcessBundleSplit() == nil {
			f(nil, b.w.garbage(r, "a split"))
			return
		}
		f(r.GetProcessBundleSplit(), nil)
	})
}

// Finalize tells the worker that the output of the bundle is committed, after Done and if
// the result asks for it. The function may not wait.
func (b *Bundle) Finalize(f func(error)) {
	r := &fnpb.InstructionRequest{Request: &fnpb.InstructionRequest_FinalizeBundle{
		FinalizeBundle: &fnpb.FinalizeBundleRequest{InstructionId: b.id}}}
	b.w.ask(r, func(r *fnpb.InstructionResponse, err error) {
		if err = b.refused(r, err); err == nil && r.GetFinalizeBundle() == nil {
			err = b.w.garbage(r, "a finalization")
		}
		f(err)
	})
}

// refused makes the error of an answer about the bundle.
func (b *Bundle) refused(r *fnpb.InstructionResponse, err error) error {
	switch {
	case err != nil:
		return b.wrap(err, true)
	case r.GetError() != "":
		return b.wrap(failed(r), false)
	}
	return nil
}

// drop tells the worker that an abandoned bundle has no more input.
func (b *Bundle) drop() {
	b.free()
	if b.closed {
		return
	}
	if b.early != nil {
		// The worker has not heard of it.
		b.closed = true
		b.early = nil
		b.w.mu.Lock()
		delete(b.w.mu.answers, b.id)
		b.w.mu.Unlock()
		b.forget()
		return
	}
	b.CloseInput()
}
