package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/obs/display"
)

func newAuditLogCmd() *cobra.Command {
	var limit int
	var who string
	var refused bool
	cmd := &cobra.Command{
		Use: "log", Short: "Show a cluster's audit log: changes, data access and rejected requests", Args: atMost(0),
		Long: `Log shows the latest entries of a cluster's audit log: requests that changed something or tried to,
SQL statements, reads of job data (state, samples, logs and profiles), and requests that failed
authentication or authorization. It queries all servers; each one retains the requests
that it received, up to the size limits.audit. --who and --refused filter the latest 1000 entries.
-w prints new entries as they arrive. -o json prints one entry per line.

The command requires a token with the admin role. To check a job's record counts, use weir audit without log.`,
		Example: `  weir audit log
  weir audit log --who ada --limit 1000
  weir audit log --refused -o json
  weir audit log -w`,
	}
	c := addClusterFlags(cmd).formats(cmd).watches(cmd)
	cmd.Flags().IntVar(&limit, "limit", 100, "show at most `N` entries, 1 to 1000")
	cmd.Flags().StringVar(&who, "who", "", "show only requests made with the token `NAME`")
	cmd.Flags().BoolVar(&refused, "refused", false, "show only requests that were rejected or failed")
	cmd.RunE = c.with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, _ []string) error {
		if limit < 1 || limit > maxAudit {
			return misuse("--limit %d: it must be from 1 to %d", limit, maxAudit)
		}
		wanted := func(e api.AuditEntry) bool {
			return (who == "" || e.Who == who) && !(refused && (e.Result == "ok" || e.Result == "started"))
		}
		if c.watch {
			return c.followAudit(ctx, cmd, wanted, limit, cl.Audit)
		}
		l, err := cl.Audit(ctx, maxAudit)
		if err != nil {
			return err
		}
		if err := c.showAudit(cmd.OutOrStdout(), kept(l.Items, wanted, limit), true); err != nil {
			return err
		}
		return missing(l)
	})
	return cmd
}

// maxAudit is how many entries a cluster gives at once. They are always asked for: a server does not know
// which are wanted.
const maxAudit = 1000

// kept is the newest of those that are wanted.
func kept(all []api.AuditEntry, wanted func(api.AuditEntry) bool, limit int) []api.AuditEntry {
	all = slices.DeleteFunc(all, func(e api.AuditEntry) bool { return !wanted(e) })
	return all[max(0, len(all)-limit):]
}

// missing says whose entries are not in the list.
func missing(l api.AuditList) error {
	if len(l.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("the entries of these servers are missing because they did not respond: %s", strings.Join(l.Missing, ", "))
}

// auditEvery is how often a log that is followed is read: servers write it on their own, and
// nobody can wait for all of them at once.
const auditEvery = time.Second

// followAudit shows the newest entries, and from then on each that is new, until ctx ends. Servers
// that do not answer are told of when they change: what they have comes when they are back.
func (c *cluster) followAudit(ctx context.Context, cmd *cobra.Command, wanted func(api.AuditEntry) bool, limit int,
	read func(context.Context, int) (api.AuditList, error)) error {
	var shown auditShown
	said := ""
	for first := true; ; first = false {
		l, err := read(ctx, maxAudit)
		if err != nil {
			return err
		}
		l.Items = kept(l.Items, wanted, limit)
		limit = maxAudit // what comes in a second
		if news := shown.news(l); first || len(news) > 0 {
			if err := c.showAudit(cmd.OutOrStdout(), news, first); err != nil {
				return err
			}
		}
		now := ""
		if err := missing(l); err != nil {
			now = err.Error()
		}
		if now != said && now != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "weir audit log: "+now)
		}
		said = now
		if err := retry.Sleep(ctx, auditEvery); err != nil {
			return err
		}
	}
}

// auditShown tells entries that are new from those that were shown. What is older than the first
// answer is no news, also where a later answer reaches back further. A server that was silent adds
// entries in between, so that those of others are remembered until all have answered.
type auditShown struct {
	since int64
	seen  map[auditID]bool // from since on
}

// auditID is what no two entries have in common.
type auditID struct {
	server  string
	time    int64
	request uint64
}

// maxShown bounds what is remembered while servers are silent.
const maxShown = 16 * maxAudit

func (a *auditShown) news(l api.AuditList) (news []api.AuditEntry) {
	if len(l.Items) == 0 {
		return nil
	}
	oldest := l.Items[0].Time
	if a.seen == nil {
		a.since = oldest
		a.seen = map[auditID]bool{}
	}
	for _, e := range l.Items {
		if id := (auditID{e.Server, e.Time, e.Request}); e.Time >= a.since && !a.seen[id] {
			a.seen[id] = true
			news = append(news, e)
		}
	}
	if len(l.Missing) == 0 || len(a.seen) > maxShown {
		a.since = max(a.since, oldest)
		maps.DeleteFunc(a.seen, func(id auditID, _ bool) bool { return id.time < a.since })
	}
	return news
}

// showAudit writes a table, with its head or going on, or JSON: a line for each entry where more will come.
func (c *cluster) showAudit(w io.Writer, all []api.AuditEntry, head bool) error {
	if c.watch && c.format == "json" {
		for i := range all {
			if err := c.show(w, &all[i], nil); err != nil {
				return err
			}
		}
		return nil
	}
	return c.show(w, all, func(t *tabwriter.Writer, wide bool) {
		if head {
			fmt.Fprint(t, "TIME\tWHO\tROLE\tWHAT\tABOUT\tRESULT\tFROM")
			if wide {
				fmt.Fprint(t, "\tCERTIFICATE\tSERVER\tFORWARDED FOR\tDETAIL\tERROR")
			}
			fmt.Fprintln(t)
		}
		for _, e := range all {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s", moment(e.Time), dash(e.Who), dash(e.Role), e.What, short(display.Line(e.About)), e.Result, e.From)
			if wide {
				fmt.Fprintf(t, "\t%s\t%s\t%s\t%s\t%s", dash(display.Line(e.Certificate)), e.Server, dash(display.Line(e.ForwardedFor)), dash(display.Line(e.Detail)), dash(display.Line(e.Error)))
			}
			fmt.Fprintln(t)
		}
	})
}
