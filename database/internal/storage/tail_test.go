package storage

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
)

// openWithTails opens the store in a directory, whatever its file system is.
func openWithTails(t *testing.T, root string) (*Store, error) {
	st, err := store.Open(t.Context(), root)
	must(t, err)
	o := options(t, st)
	o.Root = root
	s, err := Open(t.Context(), o)
	if err == nil {
		s.tailsAllowed = true
		t.Cleanup(func() { must(t, s.Close()) })
	}
	return s, err
}

func commitNumber(t *testing.T, s *Store, n int) error {
	b := s.Begin(t.Context())
	b.Set(fmt.Append(nil, "number ", n), []byte("value"))
	return b.Commit()
}

// reopen returns a new writer, and the first number that is missing.
func reopen(t *testing.T, root string) (s *Store, n int) {
	s, err := openWithTails(t, root)
	must(t, err)
	for ; ; n++ {
		_, closer, err := s.db.Get(fmt.Append(nil, "number ", n))
		if err != nil {
			return s, n
		}
		must(t, closer.Close())
	}
}

// withTail returns a store that has the numbers below 10, the last of them in a tail.
func withTail(t *testing.T) (s *Store, root string) {
	root = t.TempDir()
	s, _ = reopen(t, root)
	for n := range 10 {
		must(t, commitNumber(t, s, n))
	}
	if s.tail == nil {
		t.Fatal("small commits have begun no tail")
	}
	return s, root
}

func TestSealExcludesLateRecord(t *testing.T) {
	old, root := withTail(t)
	reopen(t, root)
	for range 2 {
		if err := commitNumber(t, old, 10); !errors.Is(err, ErrFenced) {
			t.Fatalf("the replaced writer has got %v", err)
		}
	}
	if _, n := reopen(t, root); n != 10 {
		t.Errorf("got %d commits, want 10", n)
	}
}

func TestTakeoverDuringAppends(t *testing.T) {
	for range 3 {
		old, root := withTail(t)
		acknowledged := 10
		var writer sync.WaitGroup
		writer.Go(func() {
			for commitNumber(t, old, acknowledged) == nil {
				acknowledged++
			}
		})
		_, first := reopen(t, root)
		writer.Wait()
		if _, second := reopen(t, root); first < acknowledged || second != first {
			t.Errorf("%d commits were acknowledged, and two successors have %d and %d", acknowledged, first, second)
		}
	}
}

func TestTailSurvivesBasesAndErrors(t *testing.T) {
	s, root := withTail(t)
	first := s.tail.file.Name()
	must(t, s.takeBase(t.Context()))
	must(t, commitNumber(t, s, 10))
	must(t, s.tail.file.Close()) // The next append fails.
	for n := 11; n < 20; n++ {
		must(t, commitNumber(t, s, n))
	}
	s, n := reopen(t, root)
	must(t, s.takeBase(t.Context()))
	if _, err := os.Stat(first); n != 20 || err == nil {
		t.Errorf("got %d of 20 commits; the first tail is left: %t", n, err == nil)
	}
}

func TestDamagedTail(t *testing.T) {
	for name, damage := range map[string]func(data []byte, end int){
		"first": func(data []byte, _ int) { data[2] ^= 1 },
		"last":  func(data []byte, end int) { data[end-6] ^= 1 },
		"torn":  func(data []byte, end int) { clear(data[end-6:]) },
	} {
		t.Run(name, func(t *testing.T) {
			s, root := withTail(t)
			path := s.tail.file.Name()
			data, err := os.ReadFile(path)
			must(t, err)
			damage(data, s.tail.length)
			must(t, os.WriteFile(path, data, 0o600))
			if name == "torn" {
				if _, n := reopen(t, root); n != 9 {
					t.Errorf("got %d commits, want 9", n)
				}
				return
			}
			_, err = openWithTails(t, root)
			if damaged, ok := errors.AsType[*DamageError](err); !ok || filepath.Join(root, damaged.Key) != path {
				t.Errorf("got %v, want an error about %s", err, path)
			}
		})
	}
}

func TestStoredForms(t *testing.T) {
	root := t.TempDir()
	s, _ := reopen(t, root)
	f, err := s.CreateBlockFile("7")
	must(t, err)
	must(t, errors.Join(f.Append([]byte("block")), f.Commit(t.Context())))
	file, err := os.ReadFile(filepath.Join(root, "db/blocks/7-0000000000000001000000000001"))
	must(t, err)
	writer := [16]byte(bytes.Repeat([]byte{0xaa}, 16))
	for want, got := range map[string][]byte{
		"b46b5791000000000500000005626c6f636b":                                     file,
		"0000000000000001000000000000000266":                                       []byte(Extent{"f", 1, 2}.Encode()),
		"0000002057444c3103aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa000000096f7073ec1f4154": encodeRecord(commitEntry, writer, 9, []byte("ops")),
		"57444c3205aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa00000009eeaadc90":               (&entry{kind: sealEntry, writer: writer, parts: 9}).encode(),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}
