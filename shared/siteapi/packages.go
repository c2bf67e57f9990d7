package siteapi

import "consort/shared/packages"

// Limits of PollRequest.Environments.
const (
	MaxEnvironments  = 100
	MaxInstallLogs   = 8       // how many have a log
	MaxInstallLogEnd = 2 << 10 // bytes of each
)

// The states of an Environment.
const (
	Installing    = "installing"
	Installed     = "installed"
	InstallFailed = "failed"
)

// Environment is the state of a packages.Environment at a site.
type Environment struct {
	ID     string `json:"id"`
	State  string `json:"state"`
	Paused bool   `json:"paused,omitempty"` // it has failed so lately that the site does not try again yet
	Log    string `json:"log,omitempty"`    // the end of the log of a failure
}

// EnvironmentOf returns what the site has of a lock, which may be nil. The state is empty if it has nothing.
func (r *PollRequest) EnvironmentOf(lock *packages.Lock) Environment {
	for i := 0; lock != nil && i < min(len(r.Environments), MaxEnvironments); i++ {
		if lock.WithID(r.Environments[i].ID) != nil {
			return r.Environments[i]
		}
	}
	return Environment{}
}
