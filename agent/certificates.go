package agent

import (
	"context"
	"time"
)

// executorCert is how long the certificate of an executor is good for, if the agent's own does not
// end before. Those that run get another one each renewEvery, and when the agent's files change.
const (
	executorCert = 365 * 24 * time.Hour
	renewEvery   = 24 * time.Hour
)

// reloaded is told when the agent's certificates were read again, one call at a time.
func (a *Agent) reloaded() func(error) {
	said := "" // files that are of no use are read again each second
	return func(err error) {
		switch {
		case err == nil:
			said = ""
			a.certsChanged.Store(true)
		case err.Error() != said:
			said = err.Error()
			a.log.Error("the certificate files changed, and the new ones are invalid", "err", err)
		}
	}
}

// renew hands executors new certificates until ctx ends. With those that they were started with they
// would refuse, and be refused by, each one that is started after a change of the CA, or after the
// end of the agent's old certificate.
func (a *Agent) renew(ctx context.Context) {
	look, due := time.NewTicker(lookEvery), time.NewTicker(renewEvery)
	defer look.Stop()
	defer due.Stop()
	for {
		select {
		case <-look.C:
			a.id.Role() // looks at the files, as each handshake does; there may be none for long
			if a.certsChanged.Swap(false) {
				a.executors.Renew()
			}
		case <-due.C:
			a.executors.Renew()
		case <-ctx.Done():
			return
		}
	}
}
