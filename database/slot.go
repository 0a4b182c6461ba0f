package database

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/table"
)

// chosenSlot returns the value of a CDC source's sharing option, if the user has set it.
func chosenSlot(o *metadata.Object) string {
	return cmp.Or(o.Option(sharingOptions[o.Option("connector")]), o.Option("slot.name"))
}

// slotOf returns the value of a CDC source's sharing option.
func (d *database) slotOf(o *metadata.Object) string {
	return cmp.Or(chosenSlot(o), fmt.Sprintf("weir_%s_%s", d.unique, cmp.Or(o.Job, "0")))
}

func hasSlot(o *metadata.Object) bool { return o.Job != "" && o.Option("connector") == "postgres-cdc" }

// dropSlot drops the replication slot that the database has named for a job that is gone. It would retain WAL for ever.
func (w *worker) dropSlot() {
	source := asSource(w.catalog, w.object)
	if !hasSlot(source) || chosenSlot(source) != "" {
		return
	}
	r, slot := &resolver{d: w.d, catalog: w.catalog}, w.d.slotOf(source)
	options := map[string]string{"slot": slot}
	secrets := []string(nil)
	for _, o := range source.Options {
		options[o.Key] = secretReference.ReplaceAllStringFunc(o.Value, func(reference string) string {
			value, _ := r.Secret(reference[2 : len(reference)-1]) // Without it, connecting fails.
			secrets = append(secrets, value)
			return value
		})
	}
	const patience = 30 * time.Second
	ctx, cancel := context.WithTimeout(w.d.ctx, patience)
	defer cancel()
	// The server notices only after a while that the job has disconnected.
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: patience}
	for {
		err := postgres.DropSlot(ctx, connector.Define(source.Name, table.Schema{}, options))
		if err == nil {
			return
		} else if backoff.Wait(ctx) != nil {
			w.d.log.Error("the replication slot of a dropped source retains WAL: drop it with pg_drop_replication_slot", "slot", slot,
				"err", mask.New(secrets...).Error(err))
			return
		}
	}
}

// slotNotice returns what the user must know about the slot of the last source of a job when that is dropped.
func (d *database) slotNotice(o *metadata.Object) string {
	if chosenSlot(o) == "" {
		return fmt.Sprintf("the replication slot %s is dropped too, unless the PostgreSQL server cannot be reached", d.slotOf(o))
	}
	return fmt.Sprintf("the replication slot %s keeps retaining WAL on the PostgreSQL server: drop it there with pg_drop_replication_slot", d.slotOf(o))
}
