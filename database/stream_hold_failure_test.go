package database

import "testing"

func TestHoldOfAJobThatCannotRecover(t *testing.T) {
	for name, restarts := range map[string]bool{"same server": false, "next server": true} {
		t.Run(name, func(t *testing.T) {
			events := newEventStream(t)
			s := newTestServer(t, inMemory(t), withStreamServer(events.Server))
			c := s.connect()
			events.produce(0, `{"n": 1}`, "oops")
			c.exec("CREATE TABLE letters (reason text) WITH (connector = 'stream', format = 'json')")
			c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream', 'bad-records' = 'dead-letter', 'bad-records.table' = 'letters')")
			c.exec("CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM events")
			c.eventually("TABLE total", "1")
			events.must(events.service().Delete(t.Context(), "letters", ""))
			// One checkpoint has both records, and the commit of its dead letter precedes that of its row.
			events.produce(0, `{"n": 2}`, "oops")
			c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 'events'", "retrying")
			if restarts {
				c = s.restart()
			}
			events.truncate(0, 4)
			c.wantReferenced("events", 0)
			c.eventually("TABLE total", "3")
			s.restart().want("TABLE events", "1", "2")
		})
	}
}
