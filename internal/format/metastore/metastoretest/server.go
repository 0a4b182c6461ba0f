// Package metastoretest is a Hive Metastore in a test's process. It has the methods that package metastore calls.
package metastoretest

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	ms "github.com/weirflow/weir/internal/format/metastore"
)

// Options select the behaviour of a server.
type Options struct {
	Framed bool
	// Without lists the methods that the server's version lacks.
	Without []string
	// IgnoresExpected makes alter_table unconditional, as in Hive 3.
	IgnoresExpected bool
}

// Server has the database "default", whose directory is Warehouse. Its methods are safe for concurrent use.
type Server struct {
	URI, Warehouse string
	options        Options

	mu         sync.Mutex
	tables     map[string]ms.Struct
	partitions map[string]map[string]ms.Struct // by table and name
	locks      []ms.Struct                     // as in show_locks, oldest first
	clock      int64                           // for creation times and the ids of locks
	intercept  func(method string, handle func()) (answer bool)
}

// Start starts a server, which stops with the test.
func Start(t testing.TB, o Options) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{URI: "thrift://" + l.Addr().String(), Warehouse: t.TempDir(), options: o,
		tables: map[string]ms.Struct{}, partitions: map[string]map[string]ms.Struct{}}
	ctx := t.Context()
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { s.serve(ctx, conn) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	return s
}

// Intercept has f run each request by calling handle. If f returns false, the connection is closed without a response.
func (s *Server) Intercept(f func(method string, handle func()) (answer bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept = f
}

// Drop drops a partition of the table database.name, or the table if partition is "".
func (s *Server) Drop(table, partition string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.partitions[table], partition)
	if partition == "" {
		delete(s.tables, table)
	}
}

// ExpireLocks removes all locks, and returns their number.
func (s *Server) ExpireLocks() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.locks)
	s.locks = nil
	return n
}

func (s *Server) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	p := ms.Protocol(thrift.NewStreamTransportRW(conn), s.options.Framed)
	checksColumns := true // It is a setting of the session.
	for {
		method, _, sequence, err := p.ReadMessageBegin(ctx)
		if err != nil {
			return
		}
		args, err := ms.Read(ctx, p)
		if err != nil {
			return
		}
		kind := thrift.EXCEPTION
		result := ms.Struct{1: "Invalid method name: '" + method + "'", 2: int32(thrift.UNKNOWN_METHOD)}
		handle := func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if slices.Contains(s.options.Without, method) {
				return
			}
			kind = thrift.REPLY
			switch {
			case method == "setMetaConf":
				checksColumns = args[2] != "false"
				result = nil
			case method == "alter_table_with_environment_context" && checksColumns && retypes(s.tables[nameIn(args)], ms.Field[ms.Struct](args, 3)):
				result = throw(1, "columns have types incompatible with the existing columns in their respective positions")
			default:
				result = s.handleLocked(method, args)
			}
		}
		s.mu.Lock()
		intercept := s.intercept
		s.mu.Unlock()
		if intercept == nil {
			handle()
		} else if !intercept(method, handle) {
			return
		}
		if cmp.Or(p.WriteMessageBegin(ctx, method, kind, sequence), ms.Write(ctx, p, result), p.Flush(ctx)) != nil {
			return
		}
	}
}

// retypes reports whether an alteration puts an integer column in the position of a string column, which is one of the
// changes that Hive rejects.
func retypes(old, altered ms.Struct) bool {
	before, after := ms.TableOf(old).Columns, ms.TableOf(altered).Columns
	for i := range min(len(before), len(after)) {
		if before[i].Type == "string" && after[i].Type == "int" {
			return true
		}
	}
	return false
}

func throw(id int16, message string) ms.Struct { return ms.Struct{id: ms.Struct{1: message}} }

func nameIn(args ms.Struct) string {
	return ms.Field[string](args, 1) + "." + ms.Field[string](args, 2)
}

func (s *Server) handleLocked(method string, args ms.Struct) ms.Struct {
	s.clock++
	request := ms.Field[ms.Struct](args, 1)
	switch method {
	case "set_ugi":
		return ms.Struct{0: ms.ListOf[string]()}
	case "get_database":
		if args[1] != "default" {
			return throw(1, "no such database")
		}
		return ms.Struct{0: ms.Struct{1: "default", 3: "file:" + s.Warehouse}}
	case "get_table_req", "get_partitions_by_names_req":
		result := s.handleLocked(method[:len(method)-len("_req")], request)
		if result[0] != nil {
			result[0] = ms.Struct{1: result[0]}
		}
		return result
	case "get_table":
		if s.tables[nameIn(args)] == nil {
			return throw(2, nameIn(args)+" table not found")
		}
		return ms.Struct{0: s.tables[nameIn(args)]}
	case "create_table":
		t := ms.TableOf(request)
		t.Created = time.Unix(s.clock, 0)
		if t.Database != "default" {
			return throw(2, "no such database")
		} else if s.tables[t.String()] != nil {
			return throw(1, "the table already exists")
		}
		s.tables[t.String()], s.partitions[t.String()] = t.Encode(), map[string]ms.Struct{}
		return nil
	case "alter_table_with_environment_context":
		old, environment := s.tables[nameIn(args)], ms.Properties(ms.Field[ms.Struct](args, 4), 1)
		key := environment["expected_parameter_key"]
		if old == nil {
			return throw(1, "the table does not exist")
		} else if !s.options.IgnoresExpected && ms.TableOf(old).Parameters[key] != environment["expected_parameter_value"] {
			return throw(2, "The table has been modified. The parameter value for key '"+key+"' is different")
		}
		s.tables[nameIn(args)] = ms.Field[ms.Struct](args, 3)
		return nil
	case "lock", "check_lock", "heartbeat", "unlock", "show_locks":
		return s.handleLockLocked(method, request)
	}
	return s.handlePartitionLocked(method, args)
}

func (s *Server) handlePartitionLocked(method string, args ms.Struct) ms.Struct {
	switch all := s.partitions[nameIn(args)]; method {
	case "get_partition_names":
		return ms.Struct{0: ms.ListOf(slices.Sorted(maps.Keys(all))...)}
	case "get_partitions_by_names":
		var found []ms.Struct
		for _, name := range ms.Items[string](args, 3) {
			if all[name] != nil {
				found = append(found, all[name])
			}
		}
		return ms.Struct{0: ms.ListOf(found...)}
	case "alter_partition_with_environment_context":
		p := ms.Field[ms.Struct](args, 3)
		all[ms.PartitionName(ms.TableOf(s.tables[nameIn(args)]).PartitionKeys, ms.PartitionOf(p).Values)] = p
		return nil
	}
	p := ms.PartitionOf(ms.Field[ms.Struct](args, 1))
	table := p.Database + "." + p.Table
	if s.tables[table] == nil {
		return throw(1, "the table does not exist")
	}
	name := ms.PartitionName(ms.TableOf(s.tables[table]).PartitionKeys, p.Values)
	if s.partitions[table][name] != nil {
		return throw(2, "the partition already exists")
	}
	p.Created = time.Unix(s.clock, 0)
	s.partitions[table][name] = p.Encode()
	return ms.Struct{0: p.Encode()}
}

func (s *Server) handleLockLocked(method string, request ms.Struct) ms.Struct {
	id := ms.Field[int64](request, 1)
	switch method {
	case "show_locks":
		return ms.Struct{0: ms.Struct{1: ms.ListOf(s.locks...)}}
	case "lock":
		component := ms.Items[ms.Struct](request, 1)[0]
		id, s.locks = s.clock, append(s.locks, ms.Struct{1: s.clock, 2: component[3], 3: component[4], 13: request[5]})
	}
	at := slices.IndexFunc(s.locks, func(l ms.Struct) bool { return l[1] == id })
	switch {
	case at < 0 && method == "check_lock":
		return throw(3, "no such lock")
	case at < 0:
		return throw(1, "no such lock")
	case method == "unlock":
		s.locks = slices.Delete(s.locks, at, at+1)
		return nil
	case method == "heartbeat":
		return nil
	}
	state := int32(1)
	if slices.ContainsFunc(s.locks[:at], func(l ms.Struct) bool { return l[3] == s.locks[at][3] }) {
		state = 2 // waiting
	}
	return ms.Struct{0: ms.Struct{1: id, 2: state}}
}
