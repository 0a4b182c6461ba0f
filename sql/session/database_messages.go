package session

import (
	"context"

	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// MessageDecoder returns the decoder with which a scan converts messages into its columns, or nil if its table has no messages.
// ctx limits the decoder's requests to a schema registry.
func MessageDecoder(ctx context.Context, scan *logical.Scan) *format.Decoder {
	t, ok := scan.Table.(*connectorTable)
	if !ok {
		return nil
	}
	return t.messages.decoder(ctx, (&table.Schema{Columns: scan.Columns()}).Names())
}
