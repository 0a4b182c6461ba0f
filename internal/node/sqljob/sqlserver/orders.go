package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/database"
)

type orderKind string

const (
	orderLead           orderKind = "lead"
	orderPrepareSwitch  orderKind = "prepare-switch"
	orderPrimaryChanged orderKind = "primary-changed"
	orderAlone          orderKind = "alone"
	orderStatus         orderKind = "status"
)

// order is a request of the agent. Each has a socket of its own, whose end cancels it.
type order struct {
	Kind  orderKind
	Alone bool `json:",omitempty"`
}

// outcome answers an order. A successful orderLead has two: one when the child is the primary, and one when it no longer is.
type outcome struct {
	Promoted bool   `json:",omitempty"`
	Error    string `json:",omitempty"`
	Status   Status `json:",omitzero"`
}

// Status describes the child's copy of the databases, as [database.Role] does.
type Status struct {
	Primary, Following, Readable bool
	Lag                          time.Duration
	Problem                      string
	// CannotWrite indicates that writes to the working directory are failing.
	CannotWrite bool
}

// ErrExited is wrapped by the error of an order that the child has not answered because its process has ended.
var ErrExited = errors.New("the SQL server has exited")

// Lead promotes the child, calls ready when that accepts writes, and returns when it is a standby again. If that is because ctx has
// ended, the error may be nil. A child that does not step down in time is killed.
func (p *Process) Lead(ctx context.Context, ready func()) error {
	conn, err := p.connect(orderSocket, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	c := newChannel(conn)
	err = c.Encode(order{Kind: orderLead})
	defer context.AfterFunc(ctx, func() {
		_ = errors.Join(conn.CloseWrite(), conn.SetReadDeadline(time.Now().Add(stopWithin))) // The child may have exited.
	})()
	for err == nil {
		var o outcome
		switch err = c.receive(&o); {
		case err != nil:
		case o.Promoted:
			ready()
		case o.Error != "":
			return errors.New(o.Error)
		default:
			return nil
		}
	}
	_ = p.cmd.Process.Kill() // It may have exited.
	return fmt.Errorf("%w: %w", ErrExited, err)
}

// PrepareSwitch calls [database.Server.PrepareSwitch].
func (p *Process) PrepareSwitch(ctx context.Context) error {
	_, err := p.order(ctx, order{Kind: orderPrepareSwitch})
	return err
}

// PrimaryChanged calls [database.Server.PrimaryChanged].
func (p *Process) PrimaryChanged(ctx context.Context) error {
	_, err := p.order(ctx, order{Kind: orderPrimaryChanged})
	return err
}

// SetAlone calls [database.Server.SetAlone].
func (p *Process) SetAlone(ctx context.Context, alone bool) error {
	_, err := p.order(ctx, order{Kind: orderAlone, Alone: alone})
	return err
}

// Status asks the child for its status.
func (p *Process) Status(ctx context.Context) (Status, error) {
	return p.order(ctx, order{Kind: orderStatus})
}

func (p *Process) order(ctx context.Context, q order) (Status, error) {
	conn, err := p.connect(orderSocket, "")
	if err != nil {
		return Status{}, err
	}
	defer conn.Close()
	var o outcome
	if err = exchange(ctx, conn, q, &o); err == nil && o.Error != "" {
		err = errors.New(o.Error)
	}
	return o.Status, err
}

// exchange sends a line and receives one. If ctx ends first, it closes the connection.
func exchange(ctx context.Context, conn net.Conn, question, answer any) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	c := newChannel(conn)
	err := c.Encode(question)
	if err == nil {
		err = c.receive(answer)
	}
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}

// untilClosed returns a context that also ends when either side closes a connection on which nothing more is expected.
func untilClosed(ctx context.Context, conn net.Conn) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, conn)
	}()
	return ctx
}

// obey carries out an order in the child. Answers that cannot be sent are no longer awaited.
func (c *child) obey(ctx context.Context, db *database.Server, conn net.Conn) {
	agent := newChannel(conn)
	var q order
	if agent.receive(&q) != nil {
		return
	}
	var err error
	switch q.Kind {
	case orderLead:
		err = db.Lead(untilClosed(ctx, conn), func() { _ = agent.Encode(outcome{Promoted: true}) })
		c.reportIfUnwritable(err)
	case orderPrepareSwitch:
		err = db.PrepareSwitch(untilClosed(ctx, conn))
	case orderPrimaryChanged:
		db.PrimaryChanged()
	case orderAlone:
		db.SetAlone(q.Alone)
	}
	r := db.Role()
	o := outcome{Status: Status{Primary: r.Primary, Following: r.Following, Readable: r.Readable, Lag: r.Lag, Problem: r.Problem,
		CannotWrite: db.CannotWrite()}}
	if err != nil {
		o.Error = err.Error()
	}
	_ = agent.Encode(o)
}

// reportIfUnwritable tells the agent about an error that a full or broken disk has caused.
func (c *child) reportIfUnwritable(err error) {
	if database.IsDiskError(err, filepath.Dir(c.config.Work)) {
		_, _ = c.ask(request{Kind: askCannotWrite}) // It fails only if the agent has died.
	}
}
