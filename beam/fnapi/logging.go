package fnapi

import (
	"fmt"
	"log/slog"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
)

// loggingGrace is how long the logging stream stays open after its worker has ended. The Java harness exits without
// tearing down its DoFns if the runner closes that stream first.
const loggingGrace = 30 * time.Second

// maxEntry limits the length of a log message.
const maxEntry = 16 << 10

// LogEntry is a log entry of a worker.
type LogEntry struct {
	Time  time.Time
	Level slog.Level
	// Worker, Instruction, Stage and Transform identify the origin. Transform is the unique name if the instruction is
	// known, and otherwise the id. All but Worker may be empty.
	Worker, Instruction, Stage, Transform string
	// Location is the source location, or "" if it is unknown.
	Location string
	// Message is followed by the stack trace, if there is one. It is truncated at 16 KiB.
	Message string
}

// limiter is a token bucket for log entries.
type limiter struct {
	rate, burst float64
	tokens      float64
	at          time.Time
	dropped     int
}

func newLimiter(rate float64, now time.Time) *limiter {
	return &limiter{rate: rate, burst: 10 * rate, tokens: 10 * rate, at: now}
}

// allow reports whether an entry is admitted, and how many were dropped since the last admitted one.
func (l *limiter) allow(now time.Time) (ok bool, dropped int) {
	if d := now.Sub(l.at); d > 0 {
		l.tokens = min(l.burst, l.tokens+l.rate*d.Seconds())
		l.at = now
	}
	if l.tokens < 1 {
		l.dropped++
		return false, 0
	}
	l.tokens--
	dropped, l.dropped = l.dropped, 0
	return true, dropped
}

type loggingService struct {
	fnpb.UnimplementedBeamFnLoggingServer
	s *Services
}

// Logging serves the logging channel. A worker may reopen it.
func (l *loggingService) Logging(stream fnpb.BeamFnLogging_LoggingServer) error {
	w, err := l.s.caller(stream.Context())
	if err != nil {
		return err
	}
	if err := w.openStream(loggingStream); err != nil {
		return err
	}
	limit := newLimiter(l.s.o.LogRate, time.Now())
	err = l.s.streamFor(w, loggingGrace, func() error {
		for {
			list, err := stream.Recv()
			if err != nil {
				return recvError(err)
			}
			for _, e := range list.GetLogEntries() {
				w.handleLogEntry(e, limit)
			}
		}
	})
	return w.closeStream(loggingStream, err)
}

func (w *Worker) handleLogEntry(e *fnpb.LogEntry, limit *limiter) {
	text := e.GetMessage()
	if trace := e.GetTrace(); trace != "" {
		text += "\n" + trace
	}
	if len(text) > maxEntry {
		text = text[:maxEntry] + " …"
	}
	w.tail.Add(text)
	if w.o.Log == nil || w.Err() != nil {
		return // the job of a worker that has ended may be gone, so only update the tail
	}
	now := time.Now()
	ok, dropped := limit.allow(now)
	if !ok {
		return
	}
	if dropped > 0 {
		w.o.Log(LogEntry{Time: now, Level: slog.LevelWarn, Worker: w.o.ID,
			Message: fmt.Sprintf("%d log entries of this worker were dropped: it exceeded %.0f per second", dropped, limit.rate)})
	}
	entry := LogEntry{Time: now, Level: level(e.GetSeverity()), Worker: w.o.ID, Instruction: e.GetInstructionId(),
		Transform: e.GetTransformId(), Location: e.GetLogLocation(), Message: text}
	if t := e.GetTimestamp(); t.IsValid() {
		entry.Time = t.AsTime()
	}
	w.mu.Lock()
	if b := w.mu.bundles[entry.Instruction]; b != nil {
		entry.Stage = b.d.Name
		if t := b.d.proto.GetTransforms()[entry.Transform]; t.GetUniqueName() != "" {
			entry.Transform = t.GetUniqueName()
		}
	}
	w.mu.Unlock()
	w.o.Log(entry)
}

// level converts a severity. Unknown severities map to info.
func level(s fnpb.LogEntry_Severity_Enum) slog.Level {
	switch s {
	case fnpb.LogEntry_Severity_TRACE:
		return slog.LevelDebug - 4
	case fnpb.LogEntry_Severity_DEBUG:
		return slog.LevelDebug
	case fnpb.LogEntry_Severity_NOTICE:
		return slog.LevelInfo + 2
	case fnpb.LogEntry_Severity_WARN:
		return slog.LevelWarn
	case fnpb.LogEntry_Severity_ERROR:
		return slog.LevelError
	case fnpb.LogEntry_Severity_CRITICAL:
		return slog.LevelError + 4
	}
	return slog.LevelInfo
}
