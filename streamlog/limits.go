package streamlog

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/weirflow/weir/streamlog/tenant"
)

// MaxTableBytes bounds Offsets + Producers/2 + TxnIDs of [Limits]. Those tables may take that much of a snapshot, which
// is one journal entry.
const MaxTableBytes = 384 << 20

// Limits bound what the log remembers about its clients. A request is charged to the token that [tenant.NewContext] names.
type Limits struct {
	// Offsets is the memory in bytes for committed offsets. Default: 64 MiB.
	Offsets int64
	// Producers is the memory in bytes for the sequence numbers of idempotent producers. Default: 192 MiB.
	Producers int64
	// TxnIDs is the memory in bytes for transactional ids. Open transactions may take half as much again. Default: 64 MiB.
	TxnIDs int64
	// TokenShare is the percentage that a token may hold of what the other tokens leave. Default: 75.
	TokenShare int

	// OffsetsExpiry is how long a group without members and commits keeps its offsets; a negative value means for ever.
	// Default: 7 days, or for ever if the log was created by a release whose offsets did not expire.
	OffsetsExpiry time.Duration
	// ProducerExpiry is how long a partition remembers an idle producer. Default: 1 day.
	ProducerExpiry time.Duration
	// TxnIDExpiry is how long an idle transactional id is kept. Default: 7 days.
	TxnIDExpiry time.Duration
}

// EnsureDefaults fills in the fields that are not set, except OffsetsExpiry.
func (l *Limits) EnsureDefaults() {
	l.Offsets = cmp.Or(l.Offsets, 64<<20)
	l.Producers = cmp.Or(l.Producers, 192<<20)
	l.TxnIDs = cmp.Or(l.TxnIDs, 64<<20)
	l.TokenShare = cmp.Or(l.TokenShare, 75)
	l.ProducerExpiry = cmp.Or(l.ProducerExpiry, 24*time.Hour)
	l.TxnIDExpiry = cmp.Or(l.TxnIDExpiry, 7*24*time.Hour)
}

// Limit returns the limit of a table whose size is the setting of the same name.
func (l *Log) Limit(table string, size int64) tenant.Limit {
	return tenant.Limit{Table: table, Setting: "streams.limits." + table, Size: size, Share: l.o.Limits.TokenShare}
}

func (l *Log) offsetsLimit() tenant.Limit   { return l.Limit("offsets", l.o.Limits.Offsets) }
func (l *Log) producersLimit() tenant.Limit { return l.Limit("producers", l.o.Limits.Producers) }
func (l *Log) txnIDsLimit() tenant.Limit    { return l.Limit("transactional_ids", l.o.Limits.TxnIDs) }

// openTxnsLimit is separate from that of the ids, so that new ids cannot stop the transactions of existing ones.
func (l *Log) openTxnsLimit() tenant.Limit {
	limit := l.txnIDsLimit()
	limit.Table = "open_transactions"
	limit.Size /= 2
	return limit
}

// Estimates of memory in bytes.
const (
	producerCost = 256 // in each partition
	txnIDCost    = 64
	abortedCost  = 32
)

// These tables name the token that has last written a group's offsets, a producer's state or a transactional id. They are
// key-value tables, because a release that knows no owners preserves those, whereas it would refuse a new field.
const (
	groupOwners    Namespace = "owners of groups"
	producerOwners Namespace = "owners of producers"
	txnOwners      Namespace = "owners of transactional ids"
)

// ledgers are derived from the rest of the state.
type ledgers struct{ offsets, producers, txnIDs, openTxns tenant.Ledger }

// of returns nil unless the namespace has owners.
func (all *ledgers) of(owners Namespace) *tenant.Ledger {
	switch owners {
	case groupOwners:
		return &all.offsets
	case producerOwners:
		return &all.producers
	case txnOwners:
		return &all.txnIDs
	}
	return nil
}

func producerKey(id int64) string { return strconv.FormatInt(id, 10) }

// claimLocked makes the request's token the owner of an entry that the caller is about to write.
func (l *Log) claimLocked(ctx context.Context, owners Namespace, key string) {
	token := tenant.FromContext(ctx)
	ledger := l.mu.state.ledgers.of(owners)
	if token != "" && (ledger.Owner(key) != token || ledger.Size(key) == 0) { // The owner of an empty entry may be being deleted.
		l.queueValueLocked(owners, key, token)
	}
}

func (l *Log) queueValueLocked(in Namespace, key, value string) {
	l.queueLocked(&command{Values: &valuesChange{in, map[string][]byte{key: []byte(value)}}})
}

// Tables reports the use of the tables that clients fill.
func (l *Log) Tables() (all []tenant.Report) {
	l.inspect(func(s *state) {
		all = append(all, s.ledgers.offsets.Report(l.offsetsLimit()), l.producersUsedLocked().Report(l.producersLimit()),
			s.ledgers.txnIDs.Report(l.txnIDsLimit()), s.ledgers.openTxns.Report(l.openTxnsLimit()))
		all = append(all, tenant.Report{
			Limit: tenant.Limit{Table: "aborted_transactions", Size: int64(l.o.testing.maxAborted) * abortedCost},
			Usage: tenant.Usage{Total: int64(s.aborted) * abortedCost},
		})
		for in, used := range s.usages {
			if in != groupActivity && in != producerCutoffs && in != properties {
				all = append(all, used.Report(l.fixedLimit(in)))
			}
		}
	})
	return all
}
