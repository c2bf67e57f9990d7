package doctor

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/agent/status"
	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Print writes one line for each result, and the advice below each problem.
func Print(out io.Writer, results []Result) {
	for _, r := range results {
		if r.OK {
			fmt.Fprintf(out, "ok       %-14s %s\n", r.Check, r.Detail)
			continue
		}
		fmt.Fprintf(out, "problem  %-14s %s\n         %-14s → %s\n", r.Check, r.Problem, "", r.Fix)
	}
}

// Report returns what somebody needs to help with the site: the results, the settings, what the batch system has, and
// what the agent does. It has no key, no password, no names of users, and no values of variables or options
// other than paths and choices of nodes.
func Report(cfg Config, results []Result, capacity func(agent.Config) (batch.Capacity, error)) string {
	r := &report{}
	fmt.Fprintf(&r.text, "%s%s, %s, %s\n", ReportStart, cfg.Version, describeMachine(),
		time.Now().UTC().Format(time.RFC3339))
	r.section("checks")
	Print(&r.text, results)
	r.addEnvironment(os.Environ())

	site, err := agent.LoadConfig(cfg.ConfigFile) // the checks have the errors
	r.addSettings("agent.toml", cfg.ConfigFile, err == nil && len(site.Warnings) == 0)
	if err == nil {
		p, err := policy.Load(site.Policy)
		r.addSettings("policy.toml", site.Policy, err == nil && len(p.Ignored) == 0)
		has, err := capacity(site)
		r.addJSON("what the batch system has", has, err)
		r.addStatus(site.State)
	}
	return r.scrubbed()
}

// ReportStart begins every report.
const ReportStart = siteapi.DoctorReport

// hidden replaces what a report must not have.
const hidden = "(hidden)"

type report struct {
	text    strings.Builder
	secrets []string // values that were hidden, and that a message could repeat
}

func (r *report) section(title string) { fmt.Fprintf(&r.text, "\n----- %s\n", title) }

func describeMachine() string {
	var system unix.Utsname
	_ = unix.Uname(&system) // it fails only for a wrong address
	text := fmt.Sprintf("Linux %s on %s", unix.ByteSliceToString(system.Release[:]), runtime.GOARCH)
	release, _ := os.ReadFile("/etc/os-release") // some systems have none
	if m := regexp.MustCompile(`(?m)^PRETTY_NAME="?([^"\n]+)`).FindSubmatch(release); m != nil {
		text += ", " + string(m[1])
	}
	return text
}

var (
	// ofBatchSystem matches the variables that can change what the agent or a batch system does.
	ofBatchSystem = lazyregexp.New(
		`(?i)^(PATH|\w+_PROXY|_?CONDOR_\w+|(SLURM|SBATCH|SRUN|SQUEUE|SACCT|SINFO|SGE|PBS|OAR|APPTAINER|SINGULARITY)_\w+)$`)
	// harmless matches the variables whose values a report shows.
	harmless = lazyregexp.New(`(?i)^(\w*PATH|NO_PROXY|SLURM_(CONF|CONF_SERVER|CLUSTERS)|` +
		`SBATCH_(ACCOUNT|PARTITION|QOS)|CONDOR_CONFIG|SGE_(ROOT|CELL)|PBS_(CONF_FILE|SERVER|DEFAULT))$`)
	// secretName matches other variables of this process that a message must not repeat.
	secretName = lazyregexp.New(`(?i)TOKEN|SECRET|PASSW|JWT|CREDENTIAL|KEY$`)
	// urlUser and urlQuery match the parts of a URL that can have a password.
	urlUser  = lazyregexp.New(`://[^\s'"@]*:[^\s'"]*@|://[^/\s]*@`)
	urlQuery = lazyregexp.New(`(://[^\s?'"]*\?)[^\s'"]+`)
)

func (r *report) addEnvironment(environment []string) {
	r.section("variables")
	for _, variable := range slices.Sorted(slices.Values(environment)) {
		name, value, _ := strings.Cut(variable, "=")
		if secretName.MatchString(name) {
			r.secrets = append(r.secrets, value)
		}
		if !ofBatchSystem.MatchString(name) {
			continue
		}
		if !isHarmless(name, value) {
			value = hidden
		}
		fmt.Fprintf(&r.text, "%s=%s\n", name, value)
	}
}

// addSettings adds a TOML file without its comments, which can contain anything. So can a key that is misspelt.
func (r *report) addSettings(title, path string, isCorrect bool) {
	r.section(title)
	var table map[string]any
	err := config.Load(path, &table)
	r.hideIn(table)
	if err != nil || !isCorrect {
		r.text.WriteString("left out, because the file contains an error\n")
		return
	}
	text, _ := toml.Marshal(table) // it was read from TOML
	r.text.Write(text)
}

// hideIn hides the owners, and the values of variables and options, in a part of a TOML file.
func (r *report) hideIn(part any) {
	switch part := part.(type) {
	case []any:
		for _, element := range part {
			r.hideIn(element)
		}
	case map[string]any:
		for key, value := range part {
			variables, _ := value.(map[string]any)
			words, _ := value.([]any)
			switch {
			case key == "owners":
				part[key] = []string{hidden}
			case key == "options":
				r.hideOptions(words)
			case key == "mpi" && len(words) > 0:
				r.hideOptions(words[1:])
			case key == "environment":
				r.hideVariables(variables)
			default:
				r.hideIn(value)
			}
		}
	}
}

func (r *report) hideVariables(table map[string]any) {
	for name, value := range table {
		if text := fmt.Sprint(value); !isHarmless(name, text) {
			r.secrets, table[name] = append(r.secrets, text), hidden
		}
	}
}

func isHarmless(name, value string) bool {
	return harmless.MatchString(name) && !strings.Contains(value, "@")
}

var (
	optionName = lazyregexp.New(`^(-[\w-]+[= ]?|[\w+]+ = )?`)
	// placing matches the options that choose nodes or how tasks start.
	placing = lazyregexp.New(
		`^(--(constraint|exclusive|gres|hint|mpi|property|queue|reservation|type)=|-l |requirements = )`)
)

func (r *report) hideOptions(words []any) {
	for i, word := range words {
		text := fmt.Sprint(word)
		if name := optionName.FindString(text); name != text && !placing.MatchString(text) {
			_, inner, _ := strings.Cut(text[len(name):], "=") // as in --env=NAME=VALUE
			r.secrets, words[i] = append(r.secrets, text[len(name):], inner), name+hidden
		}
	}
}

func (r *report) addJSON(title string, value any, err error) {
	r.section(title)
	if err != nil {
		fmt.Fprintln(&r.text, err)
		return
	}
	text, _ := json.MarshalIndent(value, "", "  ") // the values have only numbers, texts and times
	fmt.Fprintf(&r.text, "%s\n", text)
}

func (r *report) addStatus(state string) {
	s, err := status.Read(state)
	if err == nil {
		for i := range s.Jobs {
			s.Jobs[i].Owner = hidden
		}
	}
	r.addJSON("status of the agent", s, err)
}

// minSecret is the length below which a hidden value, such as "1", is not searched in the rest of the report.
const minSecret = 6

func (r *report) scrubbed() string {
	text := r.text.String()
	slices.SortFunc(r.secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one can contain another
	for _, secret := range r.secrets {
		if len(secret) >= minSecret {
			text = strings.ReplaceAll(text, secret, hidden)
		}
	}
	return urlQuery.ReplaceAllString(urlUser.ReplaceAllString(text, "://"+hidden+"@"), "${1}"+hidden)
}
