package operator

import (
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/wire"
)

// RemoteSender is the sender of an exchange for a consumer in another process.
type RemoteSender interface {
	shuffle.Sender
	// Close releases the sender's partition. It may be called on any goroutine once the sending task has ended.
	Close()
}

func (e edge) NewRemoteSender(at *wire.Endpoint, peer string, id wire.PartitionID, opt EdgeOptions) (RemoteSender, error) {
	t, err := e.of.exchanged()
	if err != nil {
		return nil, err
	}
	s, err := wire.NewSender(at, t, peer, id)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (e edge) AttachRemote(at *wire.Endpoint, id wire.PartitionID, sender shuffle.Sender, opt EdgeOptions) (detach func(), err error) {
	t, err := e.of.exchanged()
	if err != nil {
		return nil, err
	}
	return wire.Attach(at, t, id, sender, wire.AttachOptions{Credit: opt.Credit})
}
