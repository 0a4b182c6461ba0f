package agent

import (
	"context"
	"time"
)

// executorCertTTL is the lifetime of an executor's certificate, unless the agent's own expires earlier. Running
// executors get a new certificate every renewEvery, and whenever the agent's certificate files change.
const (
	executorCertTTL = 365 * 24 * time.Hour
	renewEvery      = 24 * time.Hour
)

// onCertsReloaded returns the callback for reloads of the agent's certificates. Its calls are serialized.
func (a *Agent) onCertsReloaded() func(error) {
	logged := "" // invalid files are read again every second, but each error is logged once
	return func(err error) {
		switch {
		case err == nil:
			logged = ""
			a.certsChanged.Store(true)
			a.certsVersion.Add(1)
		case err.Error() != logged:
			logged = err.Error()
			a.log.Error("the certificate files changed, and the new ones are invalid", "err", err)
		}
	}
}

// renewExecutorCerts issues new certificates to the executors until ctx ends. Otherwise running executors could not
// authenticate with new ones after a change of the CA, or after the agent's old certificate has expired.
func (a *Agent) renewExecutorCerts(ctx context.Context) {
	check, due := time.NewTicker(reconcileEvery), time.NewTicker(renewEvery)
	defer check.Stop()
	defer due.Stop()
	for {
		select {
		case <-check.C:
			a.id.Role() // checks the files for changes; a handshake does too, but may not happen for a long time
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
