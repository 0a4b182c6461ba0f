package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
)

// A promoted standby keeps the system identifier, and writes its own WAL at LSNs that the former primary may have used
// too. Only the timeline shows whether a position is part of a server's history.

// timeline is a range of a server's WAL.
type timeline struct {
	id         int32
	begin, end pglogrepl.LSN
}

// name is the form in a position. It includes the first LSN, because two standbys may choose the same id.
func (t timeline) name() string { return fmt.Sprintf("%d@%s", t.id, t.begin) }

// history is the timelines of a server, from the first to the current one.
type history []timeline

func (h history) current() timeline { return h[len(h)-1] }

func (f *feed) history(ctx context.Context) (history, error) {
	system, err := pglogrepl.IdentifySystem(ctx, f.PgConn)
	if err != nil {
		return nil, err
	}
	var file pglogrepl.TimelineHistoryResult
	if system.Timeline > 1 {
		// A server that pg_resetwal has moved to another timeline has no history file.
		if file, err = pglogrepl.TimelineHistory(ctx, f.PgConn, system.Timeline); err != nil && !hasCode(err, "58P01") {
			return nil, err
		}
	}
	return parseHistory(string(file.Content), system.Timeline)
}

// parseHistory parses a timeline history file. Each line has an earlier timeline, the LSN at which it ended, and a reason.
func parseHistory(text string, current int32) (h history, _ error) {
	var begin pglogrepl.LSN
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		id, invalidID := strconv.ParseInt(fields[0], 10, 32)
		end, invalidEnd := pglogrepl.ParseLSN(fields[1])
		if err := errors.Join(invalidID, invalidEnd); err != nil {
			return nil, fmt.Errorf("parsing the history of timeline %d: %w", current, err)
		}
		h = append(h, timeline{int32(id), begin, end})
		begin = end
	}
	return append(h, timeline{current, begin, math.MaxUint64}), nil
}

// check returns an error unless the server has the same WAL up to a position as the server from which the job has read it.
func (h history) check(at place, found *slot) error {
	i := slices.IndexFunc(h, func(t timeline) bool { return t.name() == at.Timeline })
	switch {
	case at.Timeline == "" && !found.Synced:
		return nil
	case at.Timeline == "": // The slot was last confirmed on the server that the job has read.
		i = slices.IndexFunc(h, func(t timeline) bool { return found.Confirmed <= t.end })
	}
	switch {
	case i < 0:
		return gap(fmt.Sprintf("the job has read timeline %s, which is not in the history of this server's timeline %s, "+
			"as if the server were a former primary or another standby had been promoted; connect to the present primary, if there is another",
			at.Timeline, h.current().name()))
	case pglogrepl.LSN(at.LSN) > h[i].end:
		return gap(fmt.Sprintf("the timelines have diverged: the job has read timeline %d up to %s, but this server was promoted after it "+
			"had received that timeline only up to %s, so the job may have changes that the server has lost "+
			"(synchronized_standby_slots prevents this)", h[i].id, pglogrepl.LSN(at.LSN), h[i].end))
	case at.Timeline != "" && at.Read > 0 && i < len(h)-1:
		// The next transaction of this server may be another one. No checkpoint has a part of a transaction.
		return connector.Lost(&flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New(
			"a standby was promoted while the job was reading a transaction, so the job must resume from its last checkpoint")})
	}
	return nil
}
