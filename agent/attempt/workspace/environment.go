package workspace

import (
	"maps"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/policy"
	"consort/shared/definition"
)

// defaultVariables returns the table of variables in docs/reference/definition-toml.md, except those that the wrapper and the
// batch system set, and PYTHONHASHSEED. A variable with an empty value is not set.
func (o *OnDisk) defaultVariables(d *definition.Definition, cache string, hasSecrets bool) map[string]string {
	cores := strconv.Itoa(o.Lease.Resources.NodeCores()) // without a launcher, the code has all cores of its node
	if d.Run.Launcher != "" || d.Script != nil {         // a script starts its tasks itself
		cores = strconv.Itoa(max(1, o.Lease.Resources.Cores))
	}
	var threads, inputs, secrets string
	if d.Format >= 2 {
		threads, inputs = cores, o.Dir.MetaFile(jobdir.InputsFile)
	}
	if hasSecrets {
		secrets = o.Dir.MetaFile(jobdir.SecretsFile)
	}

	return map[string]string{
		"CONSORT_PARAMS":     o.Dir.MetaFile(jobdir.ParamsFile),
		"CONSORT_INPUTS":     inputs,
		"CONSORT_SECRETS":    secrets,
		"CONSORT_ERROR_FILE": o.Dir.MetaFile(jobdir.ErrorFile),
		"CONSORT_CORES":      cores,
		"CONSORT_MEMORY_MB":  strconv.FormatInt(o.Lease.Resources.MemoryBytes>>20, 10),

		"CONSORT_PROGRESS_FILE": o.Dir.MetaFile(jobdir.ProgressFile),

		"PATH":              policy.DefaultPath,
		"HOME":              o.Dir.Home(),
		"PWD":               o.Dir.Work(),
		"TMPDIR":            o.Dir.Tmp(), // the wrapper makes it short
		"XDG_CACHE_HOME":    cache,
		"USER":              accountName(),
		"LOGNAME":           accountName(),
		"SHELL":             "/bin/sh",
		"LANG":              "C.UTF-8",
		"LC_ALL":            "C.UTF-8",
		"TZ":                "UTC",
		"SOURCE_DATE_EPOCH": strconv.FormatInt(o.ForCode(d).Created.Unix(), 10),
		"PYTHONUNBUFFERED":  "1",

		// OpenBLAS, MKL and BLIS follow OMP_NUM_THREADS. Their own variables would defeat a code that changes it.
		"OMP_NUM_THREADS":     threads,
		"NUMEXPR_MAX_THREADS": threads,
		"NUMBA_NUM_THREADS":   threads,
		"JULIA_NUM_THREADS":   threads,
	}
}

// accountName returns the name of the account that runs the agent and its jobs.
var accountName = sync.OnceValue(func() string {
	if account, err := user.Current(); err == nil {
		return account.Username
	}
	if name, err := exec.Command("id", "-un").Output(); err == nil { // a static program cannot ask LDAP
		return strings.TrimSpace(string(name))
	}
	return strconv.Itoa(os.Getuid())
})

// environment returns all environment variables of the code. Those of the site replace the defaults, and those of the
// definition replace both. Neither can have CONSORT_*, and users of a published code cannot set any.
func (o *OnDisk) environment(
	d *definition.Definition, given definition.ArgvContext, site *job.Permission, secrets bool,
) ([]string, error) {
	own, err := d.Environment(given)
	if err != nil {
		return nil, job.Failf(definition.ClassDefinition, "%v", err)
	}

	env := o.defaultVariables(d, site.Cache.Path, secrets)
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	maps.DeleteFunc(env, func(name, _ string) bool { // sbatch would set none of these
		return site.Setup.HasAccount() && (name == "LC_ALL" || name == "TZ" || name == "XDG_CACHE_HOME") ||
			site.Placement.AsWritten && (strings.HasSuffix(name, "_THREADS") || name == "CONSORT_CORES" || name == "CONSORT_MEMORY_MB")
	})
	maps.Copy(env, site.Variables)
	if job := o.ForCode(d); job.HadDefaultSeed {
		env[definition.HashSeedVariable] = job.HashSeed()
	}
	for _, v := range own {
		name, value, _ := strings.Cut(v, "=")
		if d.OwnSite().Name != "" { // the value of a row can be a path there
			value = o.WithHome(value)
		}
		env[name] = value
	}

	list := make([]string, 0, len(env))
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list, nil
}
