package software

import (
	_ "embed"
	"path/filepath"

	"consort/agent/policy"
)

// NetworkFile in the folder meta has the reason why a compute node could not cut the network.
const NetworkFile = "network-not-cut"

//go:embed network.sh
var networkScript string

// cutNetwork returns the command that starts its last arguments without a network, if the job needs one. Podman and
// Apptainer have an option for that, and cannot map their user ids inside another user namespace.
func (s Setup) cutNetwork(job Job) []string {
	if runtime := s.container.Container; !job.CutNetwork || runtime == policy.Podman || runtime == policy.Apptainer {
		return nil
	}
	return []string{"/bin/sh", "-c", networkScript, "consort", filepath.Join(job.Dir, "meta", NetworkFile)}
}
