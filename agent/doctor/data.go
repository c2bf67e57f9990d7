package doctor

import (
	"fmt"
	"slices"

	"consort/agent"
	"consort/agent/policy"
	"consort/agent/staging"
)

// dataFolders returns the data folders of a site. checkPolicy reports a policy that cannot be read.
func dataFolders(site agent.Config) []policy.Data {
	p, err := policy.Load(site.Policy)
	if err != nil {
		return nil
	}
	return p.Data
}

// checkData checks the data folders on this machine.
func checkData(site agent.Config) (all []Result) {
	for _, d := range dataFolders(site) {
		all = append(all, checkDataFolder(d, site.PrivatePaths()))
	}
	return all
}

func checkDataFolder(d policy.Data, private []string) Result {
	const check, fix = "data", "mount the directory and let this account read it, or correct [[data]] in the policy"
	root, err := staging.OpenDataFolder(d.Path, private)
	if err != nil {
		return problem(check, err.Error(), fix)
	}
	defer root.Close()
	dir, err := root.Open(".")
	if err != nil {
		return problem(check, fmt.Sprintf("%s: %v", d.Path, err), fix)
	}
	defer dir.Close()
	if _, err := dir.ReadDir(1); err != nil {
		return problem(check, d.Path+" is empty", fix)
	}

	detail := d.URL + " is in " + d.Path
	if staging.CanChange(d.Path) {
		detail += "; this account can change it, so jobs without a sandbox may get copies instead of symbolic links"
	}
	return ok(check, detail)
}

// dataScript is the first part of the trial job. It reports which folders the node lacks, among the arguments before
// "--".
const dataScript = `while [ "$1" != -- ]; do [ -d "$1" ] || echo "lacks $1"; shift; done
shift
`

// dataArguments returns the arguments of dataScript: the paths that links to data will have.
func dataArguments(site agent.Config) []string {
	var paths []string
	for _, d := range dataFolders(site) {
		if root, err := staging.OpenDataFolder(d.Path, site.PrivatePaths()); err == nil {
			paths = append(paths, root.Name())
			root.Close()
		}
	}
	return append(slices.Compact(paths), "--")
}
