package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/flow"
)

// Failover makes the source's permanent slot a failover slot, which PostgreSQL 17 and later synchronise to standbys. The
// job then continues without a new snapshot after such a standby has been promoted. If the URL has several hosts, the
// source connects to the one that is the primary. The guide docs/guide/postgres.md lists the server settings.
func Failover() SourceOption {
	return sourceOption(func(s *source) {
		s.failover = true
		if s.config == nil {
			return
		}
		if s.config.ValidateConnect == nil { // The URL has no target_session_attrs.
			s.config.ValidateConnect = func(_ context.Context, conn *pgconn.PgConn) error {
				if isStandby(conn) {
					return errors.New(s.needsPrimary())
				}
				return nil
			}
		}
		otherHost := func(f *pgconn.FallbackConfig) bool { return f.Host != s.config.Host || f.Port != s.config.Port }
		if s.config.ConnectTimeout == 0 && slices.ContainsFunc(s.config.Fallbacks, otherHost) {
			s.config.ConnectTimeout = hostWait
		}
	})
}

// hostWait is the default connect_timeout. Without one, a host that does not answer would use up all of [connectWait].
const hostWait = 4 * time.Second

func (s *source) failoverOption() string {
	return s.optionName("postgres.Failover", "'failover' = 'true'")
}

func (s *source) needsPrimary() string {
	return "the server is a standby, but a failover slot can be read only on the primary: promote the standby, or name the primary in the URL; " +
		"to read from a standby, remove " + s.failoverOption()
}

// checkFailover returns an error if the server cannot have the failover slot that the user has asked for.
func (s *source) checkFailover(conn *pgx.Conn) error {
	switch major := serverMajor(conn); {
	case !s.failover:
	case major < 17:
		return userFailure("failover slots need PostgreSQL 17 or later, but the server has version %d: remove %s", major, s.failoverOption())
	case isStandby(conn.PgConn()):
		return userFailure("%s", s.needsPrimary())
	}
	return nil
}

// enableFailover sets the property on the permanent slot, which is a copy of the snapshot's. A temporary slot cannot have
// it, and pg_copy_logical_replication_slot has no parameter for it.
func (s *source) enableFailover(ctx context.Context, f *feed, found *slot) error {
	if !s.failover || found.Failover {
		return nil
	}
	if _, err := f.do(ctx, "ALTER_REPLICATION_SLOT "+quoted(pgx.Identifier{s.slot})+" (FAILOVER true)"); err != nil {
		return s.failure("enabling failover for the replication slot", err)
	}
	found.Failover = true
	return nil
}

// physicalSlot is the slot of a standby, or of another consumer of the physical WAL.
type physicalSlot struct {
	Name   string
	Active bool
}

// warnOfStandbys logs what is wrong with synchronized_standby_slots, unless it has just done so.
func (f *walStream) warnOfStandbys(ctx context.Context, conn *pgx.Conn, found *slot) error {
	if !found.Failover {
		return nil
	}
	var setting string
	if err := conn.QueryRow(ctx, "SELECT current_setting('synchronized_standby_slots')").Scan(&setting); err != nil {
		return err
	}
	rows, _ := conn.Query(ctx, "SELECT slot_name::text, active FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary ORDER BY 1")
	physical, err := pgx.CollectRows(rows, pgx.RowToStructByPos[physicalSlot])
	if err != nil {
		return err
	}
	text := standbyWarning(setting, physical)
	if text != "" && text != f.standbyWarning {
		f.log.Warn("postgres: " + text)
	}
	f.standbyWarning = text
	return nil
}

// standbyWarning tells if the value of synchronized_standby_slots lets the job overtake a standby, or makes it wait.
func standbyWarning(setting string, physical []physicalSlot) string {
	const risk = "the job can read changes that %s has not received, and needs a new snapshot if that standby is then promoted: "
	listed := strings.FieldsFunc(strings.ToLower(setting), func(r rune) bool { return strings.ContainsRune(", \t\"", r) })
	if len(listed) == 0 {
		return "synchronized_standby_slots is empty, so " + fmt.Sprintf(risk, "a standby") +
			"set it on the primary to the physical replication slots of the standbys"
	}
	for _, name := range listed {
		if !slices.Contains(physical, physicalSlot{name, true}) {
			return fmt.Sprintf("synchronized_standby_slots names the physical replication slot %q, which is missing or inactive, "+
				"so the server sends no further changes: start that standby, or remove the slot from the setting", name)
		}
	}
	for _, p := range physical {
		if !slices.Contains(listed, p.Name) {
			return fmt.Sprintf("synchronized_standby_slots omits the physical replication slot %q, so "+risk+
				"add the slot to the setting, unless its standby is never promoted", p.Name, "its standby")
		}
	}
	return ""
}

// serverStart identifies a running server. Connections through a URL with several hosts can reach different ones.
const serverStart = "SELECT extract(epoch FROM pg_postmaster_start_time())::text"

var errOtherServer error = &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: errors.New(
	"the source's connections have reached different servers, or the server has restarted; " +
		"if this persists, name one server in the URL, or set target_session_attrs")}
