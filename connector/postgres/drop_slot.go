package postgres

import (
	"context"
	"errors"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/cdc"
)

// DropSlot drops the replication slot of a CDC table that no job will read again, and the publication with the same name. It waits
// for no job: a slot that is still in use is an error.
func DropSlot(ctx context.Context, d *connector.Definition) (err error) {
	url, _, err := cdc.Named(d)
	if err != nil {
		return err
	}
	slot, err := d.Need("slot", "slot.name")
	if err != nil {
		return err
	}
	conn, err := newSource(url, false).connect(ctx, "source")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close(ctx)) }()
	if _, err := conn.Exec(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1", slot); err != nil {
		return err
	}
	return dropPublication(ctx, conn, slot)
}
