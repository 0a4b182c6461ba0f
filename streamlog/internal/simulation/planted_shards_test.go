package simulation

// shardPlants are plausible simplifications of the protocols between shards.
var shardPlants = []plant{
	{"a write is verified by a request to the root", "txn_admission.go", "asked = time.Now()",
		"asked = time.Now(); l.inspect(func(*state) { l.admitToPartitionsLocked(admission{by.Name, by.ProducerEpoch}, missing) })"},
	{"EndTxn is answered at the decision", "txn_admission.go", "return l.Spread() && l.hasOrdersLocked(endTxnTag(name))", "return false"},
	{"the cursor is stored after the effect", "orders_obey.go", "l.mu.shards.obeyed = number",
		"_ = l.awaitLocked(ctx, l.requestCommitLocked()); l.mu.shards.obeyed = number"},
	{"orders go to the old shard during a move", "internal/orders/queues.go", "c.Park = append(c.Park, p)",
		"parts[s.moves[p].From] = append(parts[s.moves[p].From], p)"},
	{"orders go to the new shard before the handover", "internal/orders/queues.go", "c.Park = append(c.Park, p)",
		"parts[s.moves[p].To] = append(parts[s.moves[p].To], p)"},
	{"the handover omits sequence numbers", "move_handover.go", "maps.Clone(p.Producers)", "maps.Clone(map[int64]producer{})"},
	{"the handover omits open transactions", "move_handover.go", "p.txns = h.Txns", "p.txns = partitionTxns{Aborted: h.Txns.Aborted}"},
	{"a handover does not name its move", "move_orders.go", " || p.moves.Released != q.Move", ""},
	{"a silent shard's partition is adopted without a handover", "move_orders.go", "\t\treturn failure\n",
		"for _, id := range ready { handovers = append(handovers, handover{Partition: id}) }\n"},
	{"a move leaves a job's commit open", "move.go", "l.abortJobCommitsLocked(ids)", ""},
	{"the decision does not compare the sink's marker", "transaction.go", "if stored.Marker != w.Expected {", "if false {"},
	{"a shard expires staged data by itself", "staging.go", "c.progress.reply.Stopped = stop.Time", `c.progress.reply.Stopped = stop.Time
		l.goroutines.Go(func() {
			expiry, cancel := context.WithTimeout(l.ctx, joinInterval/10)
			defer cancel()
			<-expiry.Done()
			l.inspect(func(*state) { _ = l.endStagedLocked(l.ctx, &commitEnding{Number: c.Number}) })
		})`},
	{"the append clock runs while data is staged", "staging_state.go", "now = min(now, stopped)", "_ = stopped"},
	{"staging needs no order", "staging.go", "c := l.mu.state.staging.staged[q.Commit]", `if l.mu.state.staging.staged[q.Commit] == nil {
			open := &commitOpening{Number: q.Commit, Partitions: []partitionID{q.Items[0].Partition}}
			_ = l.awaitLocked(ctx, l.queueLocked(&command{Staging: &stagingChange{Open: open}}))
		}
		c := l.mu.state.staging.staged[q.Commit]`},
	{"a shard answers between its cut and the others'", "commit.go", "l.awaitResumeLocked(ctx)", ""},
}
