package cdc

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"testing"
)

// numbers returns a lane that reuses its memory. Its rows have a number, NULL, and a value that is empty or very large.
func numbers(from, to int, end error) Lane {
	row := make([][]byte, 3)
	return func() ([][]byte, error) {
		if from == to {
			return nil, end
		}
		row[0] = fmt.Append(row[0][:0], from)
		row[2] = []byte{}
		if from%10_000 == 9_999 {
			row[2] = make([]byte, 3*blockBytes)
		}
		from++
		return row, nil
	}
}

func TestMerge(t *testing.T) {
	for _, ordered := range []bool{true, false} {
		next, stop := Merge([]Lane{numbers(0, 20_000, io.EOF), numbers(0, 0, io.EOF), numbers(20_000, 50_000, io.EOF)}, ordered)
		var got []int
		row, err := next()
		for ; err == nil; row, err = next() {
			n, _ := strconv.Atoi(string(row[0]))
			got = append(got, n)
			if row[1] != nil || row[2] == nil {
				t.Fatalf("row %d confuses NULL with an empty value", n)
			}
		}
		stop()
		if !ordered {
			slices.Sort(got)
		}
		if !errors.Is(err, io.EOF) || !slices.IsSorted(got) || len(got) != 50_000 || len(slices.Compact(got)) != 50_000 {
			t.Errorf("ordered %t: %d rows, and then %v", ordered, len(got), err)
		}
	}
}

func TestMergeFails(t *testing.T) {
	next, stop := Merge([]Lane{numbers(0, 0, io.ErrUnexpectedEOF), numbers(0, -1, nil)}, true)
	defer stop() // It must end the endless lane.
	if _, err := next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the error is %v", err)
	}
}
