package doctor

import (
	"os"
	"slices"
	"strings"

	"consort/agent"
)

// trialScript prints what a job sees, one word and a value in each line. Its arguments are the key, the home folder of
// the account, and the files that the job must not change.
const trialScript = `echo "node $(uname -n)"
sync=sync; [ ! -x /bin/sync ] || sync=/bin/sync
case $("$sync" --help 2>&1) in *BusyBox*) echo "busybox $sync" ;; esac
[ -r "$1" ] && [ ! -c "$1" ] && echo "reads $1"
[ -w "$2" ] && echo "home $2"
shift 2
for f; do
	[ -c "$f" ] && continue # the sandbox has put /dev/null in its place
	[ -w "$f" ] || [ -w "$(dirname "$f")" ] && echo "writes $f"
	[ -e "$f" ] && echo "sees $f"
done
exit 0
`

func trialCommand(site agent.Config) []string {
	home, _ := os.UserHomeDir() // without one, there are no files that run at the next login
	return slices.Concat([]string{"/bin/sh", "-c", dataScript + trialScript, "sh"}, dataArguments(site),
		[]string{site.KeyFile, home, site.Policy}, site.TrustedFiles())
}

// readTrial interprets the output of trialScript. isProtected is whether all other jobs run in the sandbox.
func readTrial(site agent.Config, output string, isProtected bool) []Result {
	seen := map[string][]string{}
	for line := range strings.Lines(output) {
		if word, value, _ := strings.Cut(strings.TrimSpace(line), " "); value != "" {
			seen[word] = append(seen[word], value)
		}
	}

	all := []Result{
		ok("trial job", "it ran on "+strings.Join(seen["node"], "")),
		ok("work folder", "the compute node sees the same directory"),
	}
	// With local, jobs run on this machine, and the sandbox shows a data folder to those that need it.
	if lacks := seen["lacks"]; len(lacks) > 0 && site.Batch.System != "local" {
		all = append(all, problem("data on nodes", "the compute node does not have "+strings.Join(lacks, ", "),
			"mount it at the same path on all compute nodes, or remove it from [[data]] in the policy"))
	}
	if program := seen["busybox"]; len(program) > 0 {
		all = append(all, problem("sync on nodes", "the compute node's "+program[0]+" is BusyBox, which "+
			"ignores errors; after a disk error, a job could complete with truncated outputs", "install GNU coreutils on the compute nodes"))
	}
	if site.File == "" {
		return all // there is nothing to protect yet
	}
	writes := seen["writes"]
	for _, path := range seen["sees"] { // its owner can make a file writable, unless a sandbox prevents that
		if site.Batch.System != "local" && !slices.Contains(writes, path) && agent.CanReplace(path) {
			writes = append(writes, path)
		}
	}
	return append(all, checkProtection(site, seen["reads"], writes, seen["home"], isProtected))
}

// checkProtection judges what a job can do with the agent's files, and stores that for the agent.
func checkProtection(site agent.Config, reads, writes, home []string, isProtected bool) Result {
	const check = "protection"
	stored := ""
	if err := site.StoreExposure(agent.Exposure{ReadsKey: len(reads) > 0, ChangesPolicy: len(writes) > 0}); err != nil {
		stored = "; this result cannot be saved for the agent: " + err.Error()
	}

	var access []string
	if len(reads) > 0 {
		access = append(access, "read "+strings.Join(reads, ", "))
	}
	if len(writes) > 0 {
		access = append(access, "write "+strings.Join(writes, ", "))
	}
	if len(access) > 0 && site.IsPersonal() {
		return ok(check, "note: your jobs can read the site's key and change its policy, just as they can read "+
			"and change all your other files")
	} else if len(access) > 0 && isProtected {
		return ok(check, "the sandbox keeps jobs from the site's key and policy; a job outside it could "+
			strings.Join(access, " and ")+stored)
	} else if len(access) > 0 {
		return problem(check, "a job can "+strings.Join(access, " and ")+stored, site.ProtectionAdvice())
	}

	detail := "a job can neither read the site's key nor change the policy"
	if len(home) > 0 {
		detail += "; but it can change files in " + home[0] + " that run at your next login"
	}
	return ok(check, detail+stored)
}
