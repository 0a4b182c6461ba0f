package optimize

import "github.com/weirflow/weir/sql/logical"

// chooseEmitModes decides which aggregations, ranks and joins close with the watermark: see [logical.ChooseEmitModes].
func chooseEmitModes(n logical.Node, o *Options) (logical.Node, error) {
	setEmitModes(n, o)
	return n, nil
}

func setEmitModes(n logical.Node, o *Options) {
	switch {
	case !logical.HasUnboundedInput(n):
	case o.Version1:
		logical.CloseOnEventTime(n)
	default:
		logical.ChooseEmitModes(n)
	}
}
