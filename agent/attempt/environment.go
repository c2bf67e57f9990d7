package attempt

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
)

// environment returns all environment variables of the code. Those of the definition replace those of the site, and
// those of the agent replace both. Users cannot set any.
func (a *Attempt) environment(
	d *definition.Definition, given definition.ArgvContext, site map[string]string, secrets bool,
) ([]string, error) {
	own, err := d.Environment(given)
	if err != nil {
		return nil, failf(definition.ClassDefinition, "%v", err)
	}

	cores := a.lease.Resources.NodeCores() // without a launcher, the code has all cores of its node
	if d.Run.Launcher != "" {
		cores = max(1, a.lease.Resources.Cores)
	}

	env := maps.Clone(site)
	if env == nil {
		env = map[string]string{}
	}
	for _, v := range own {
		name, value, _ := strings.Cut(v, "=")
		env[name] = value
	}

	maps.Copy(env, map[string]string{
		"HOME":               a.dir.home(),
		"TMPDIR":             a.dir.tmp(),
		"LC_ALL":             "C.UTF-8",
		"TZ":                 "UTC",
		"SOURCE_DATE_EPOCH":  strconv.FormatInt(a.lease.Created.Unix(), 10),
		"CONSORT_PARAMS":     a.dir.metaFile(paramsFile),
		"CONSORT_ERROR_FILE": a.dir.metaFile(errorFile),
		"CONSORT_CORES":      strconv.Itoa(cores),
		"CONSORT_MEMORY_MB":  strconv.FormatInt(a.lease.Resources.MemoryBytes>>20, 10),
	})
	if secrets {
		env["CONSORT_SECRETS"] = a.dir.metaFile(secretsFile)
	}

	list := make([]string, 0, len(env))
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list, nil
}
