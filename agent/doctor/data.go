package doctor

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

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
	p, err := policy.Load(site.Policy)
	if err != nil {
		return nil
	}
	for _, d := range p.Data {
		all = append(all, checkDataFolder(d, site.PrivatePaths()))
		all = append(all, checkReaders(p, d)...)
	}
	return all
}

// checkReaders finds the codes that a table is meant for, and that do not get its folder.
func checkReaders(p *policy.Policy, d policy.Data) (all []Result) {
	const check = "data"
	folder, err := filepath.EvalSymlinks(d.Path)
	if err != nil {
		return nil // checkDataFolder reports it
	}
	const fix = "move the directory, or give both tables the same definitions"
	if !d.IsRestricted() && p.AccessOf("").IsClosed(folder) {
		return []Result{problem(check, d.Path+" is not open to all codes, because another [[data]] table restricts it", fix)}
	}

	for _, name := range d.Definitions {
		isForCode := func(rule policy.Rule) bool { return rule.Definition == name }
		if p.AccessOf(name).IsClosed(folder) {
			all = append(all, problem(check, fmt.Sprintf("%s does not get %s, because another [[data]] table gives it "+
				"only to other codes", name, d.Path), fix))
		} else if !slices.ContainsFunc(p.Allow, isForCode) {
			all = append(all, problem(check, fmt.Sprintf("%s does not get %s, because no rule names this code", name, d.Path),
				"run: consort-agent allow "+name))
		}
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
	if d.IsRestricted() {
		detail += ", only for " + strings.Join(d.Definitions, ", ") + "; so all rules demand the sandbox"
	} else if staging.CanChange(d.Path) {
		detail += "; this account can change it, so jobs without a sandbox may get copies instead of symbolic links, and " +
			"cannot take a directory as an input"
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
