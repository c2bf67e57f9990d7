package attempt

import (
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/terminal"
)

// networkNote begins the note of a job that has a network, although its definition asks for none.
const networkNote = "network access was not blocked, although the code has resources.network = false: "

// cutsNetworkOnNode reports whether the commands before the code must cut the network. A sandbox does it by itself.
func (a *Attempt) cutsNetworkOnNode(d *definition.Definition) bool {
	if !d.CutsNetwork() || a.rt.CutsNetwork {
		return false
	}
	if d.Run.Launcher != "" || a.Lease.Resources.Nodes > 1 {
		a.Notes.Add("%sthe tasks of a parallel job need the network to reach each other", networkNote)
		return false
	}
	return true
}

// noteNetwork adds a note if the compute node could not cut the network.
func (a *Attempt) noteNetwork() {
	if why := a.Dir.ReadStart(software.NetworkFile, 200); len(why) > 0 {
		line, _, _ := strings.Cut(string(why), "\n")
		a.Notes.Add("%sthe node cannot block it (%s)", networkNote, terminal.Text([]byte(line)))
	}
}

// hiddenPackages returns the folder of all environments if a sandbox must hide it from the job, or "".
func (a *Attempt) hiddenPackages(site *job.Permission) string {
	if site.Packages == nil || !a.rt.Sandboxed {
		return ""
	}
	folder, _ := a.rt.PackageFolder(site.Packages) // only codes with packages need it
	return folder.Dir
}
