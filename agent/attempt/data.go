package attempt

import (
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/staging"
)

// readOnlyFolders returns the folders that a sandbox protects: the linked ones, and all others of the policy. A path
// of the policy that has links is returned too, so that no job can replace these links.
func (a *Attempt) readOnlyFolders(linked []string, site *job.Permission) []string {
	if !a.rt.Sandboxed {
		return linked
	}
	all := slices.Clone(linked)
	for _, path := range site.ReadOnly {
		if root, err := staging.OpenDataFolder(path, a.rt.Private); err == nil {
			all = append(all, slices.Compact([]string{root.Name(), path})...)
			root.Close()
		}
	}
	return all
}
