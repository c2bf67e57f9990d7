package sbatch

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

var letters = map[byte]string{
	'A': "account", 'a': "array", 'B': "extra-node-info", 'b': "begin", 'C': "constraint", 'c': "cpus-per-task",
	'D': "chdir", 'd': "dependency", 'e': "error", 'F': "nodefile", 'G': "gpus", 'H': "hold", 'i': "input",
	'J': "job-name", 'k': "no-kill", 'L': "licenses", 'M': "clusters", 'm': "distribution", 'N': "nodes", 'n': "ntasks",
	'O': "overcommit", 'o': "output", 'p': "partition", 'Q': "quiet", 'q': "qos", 'S': "core-spec",
	's': "oversubscribe", 't': "time", 'v': "verbose", 'W': "wait", 'w': "nodelist", 'x': "exclude",
	'h': "help", 'V': "version",
}

var (
	withValue = strings.Fields(`account acctg-freq batch bb begin chdir constraint core-spec cores-per-socket cpu-freq
		cpus-per-gpu cpus-per-task deadline delay-boot dependency distribution error exclude export extra extra-node-info
		gpu-bind gpu-freq gpus gpus-per-node gpus-per-socket gpus-per-task gres gres-flags hint job-name
		kill-on-invalid-dep licenses mail-type mail-user mcs-label mem mem-bind mem-per-cpu mem-per-gpu mincpus network
		nodelist nodes ntasks ntasks-per-core ntasks-per-gpu ntasks-per-node ntasks-per-socket open-mode output partition
		prefer priority profile qos reservation segment sockets-per-node switches tasks-per-node thread-spec
		threads-per-core time tmp tres-bind tres-per-task wait-all-nodes wckey
		array bbf clusters comment container container-id export-file gid input nodefile power signal time-min uid wrap`)
	withoutValue = strings.Fields(`contiguous exclusive get-user-env nice no-kill no-requeue overcommit oversubscribe
		propagate reboot requeue spread-job stepmgr use-min-nodes
		help hold ignore-pbs parsable quiet test-only usage verbose version wait`)
)

// WhyRefused says why Consort could not follow a job with the option, or returns "".
func (o Option) WhyRefused() string {
	switch o.Name {
	case "uid", "gid":
		return "the agent cannot track a job that runs under another account; remove this option"
	case "help", "usage", "version", "wrap":
		return "with this option, sbatch would not run the script; remove it"
	}
	return ""
}

// IsKnown is false for the options of plug-ins and of future versions of Slurm.
func (o Option) IsKnown() bool {
	return slices.Contains(withValue, o.Name) || slices.Contains(withoutValue, o.Name)
}

var synonyms = map[string]string{"tasks-per-node": "ntasks-per-node", "cluster": "clusters"}

// wholeName completes the beginning of an option's name. It leaves an unknown or ambiguous name to sbatch.
func wholeName(name string) string {
	all := slices.DeleteFunc(slices.Concat(withValue, withoutValue), func(known string) bool { return !strings.HasPrefix(known, name) })
	if len(all) == 1 {
		name = all[0]
	}
	return cmp.Or(synonyms[name], name)
}

var timeForm = lazyregexp.New(`^(\d{1,4}-)?\d{1,7}(:\d{1,7}){0,2}$`)

// Seconds reads the value of --time. It returns 0 for no limit, and for a wrong text.
func Seconds(text string) (seconds int64) {
	if !timeForm.MatchString(text) {
		return 0
	}
	parts, units := strings.Split(strings.Replace(text, "-", ":", 1), ":"), []int64{86400, 3600, 60, 1}
	if !strings.Contains(text, "-") {
		units = units[min(2, len(units)-len(parts)):]
	}
	for i, part := range parts {
		n, _ := strconv.ParseInt(part, 10, 64)
		seconds += n * units[i]
	}
	return (seconds + 59) / 60 * 60 // as Slurm does
}

var memoryForm = lazyregexp.New(`^(\d{1,9})(?:([KMGT])I?B?)?$`)

// MiB reads the value of --mem. It returns 0 for all memory of a node, and for a wrong text.
func MiB(text string) int64 {
	m := memoryForm.FindStringSubmatch(strings.ToUpper(text))
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseInt(m[1], 10, 64)
	return (n<<(10*strings.Index("KMGT", cmp.Or(m[2], "M"))) + 1023) >> 10
}

var inFileName = lazyregexp.New(`%\d{0,2}.?|[^%]+`)

// IsDevice reports whether the value of --output or --error is no file, as /dev/null.
func IsDevice(pattern string) bool { return path.Dir(pattern) == "/dev" }

// FileName returns the pattern of --output or --error as a word for the shell of the job. It also returns a part that it
// does not know, or "". command can set the index of an array, as that of a sweep does.
func FileName(pattern, jobName string, command []string) (word, unknown string) {
	const id = "${SLURM_JOB_ID:-$$}"
	numbers := map[string]string{"j": id, "J": id, "n": "0", "t": "0"}
	numbers["A"] = `"${` + ArrayIDVariable + ":-" + id + `}"`
	numbers["a"] = `"${` + TaskVariable + `:-4294967294}"` // as outside an array
	texts := map[string]string{
		"%": "%", "x": shellword.Quote(jobName), "u": `"$USER"`, "N": `"$(uname -n | cut -d. -f1)"`, "s": "batch",
	}
	if index := TaskOf(command).Index; index != "" {
		numbers["a"] = shellword.Quote(index)
	}
	word = inFileName.ReplaceAllStringFunc(pattern, func(part string) string {
		switch letter := strings.TrimLeft(part[1:], "0123456789"); {
		case part[0] != '%':
			return shellword.Quote(part)
		case numbers[letter] != "":
			return fmt.Sprintf(`"$(printf %ss %s | tr ' ' 0)"`, strings.Replace(part[:len(part)-1], "%0", "%", 1), numbers[letter])
		case texts[letter] != "":
			return texts[letter]
		}
		unknown = part
		return ""
	})
	return word, unknown
}

// IsFileOf reports whether a pattern of --output or --error can give a file its name.
func IsFileOf(pattern, name string) bool {
	form := inFileName.ReplaceAllStringFunc(pattern, func(part string) string {
		switch {
		case part[0] != '%':
			return regexp.QuoteMeta(part)
		case strings.ContainsAny(part, "jJAant"):
			return "[0-9]+"
		}
		return "[^/]+"
	})
	is, _ := regexp.MatchString("^"+form+"$", name)
	return is
}

var exportItem = lazyregexp.New(`(?:"[^"]*"|'[^']*'|[^,])+`)

// ExportItems splits the value of --export at the commas outside quotes.
func ExportItems(list string) (items []string) {
	for _, m := range exportItem.FindAllStringSubmatch(list, -1) {
		items = append(items, m[0])
	}
	return items
}
