// Package policy decides whether a site runs a job, by the rules in policy.toml. A job runs only if a rule allows it:
// Policy.Match returns the rule, or a Refusal. Only the site's administrator can change the file.
//
// Package agent reads the file again when it changes, and package workspace enforces the limits on outputs.
package policy

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// ErrRefused is wrapped by every Refusal.
var ErrRefused = errors.New("the site's policy does not allow this")

// Format is the version of policy.toml that this package reads and writes.
const Format = 1

// AnyVersion in Rule.Versions allows every version, even future ones. The site then trusts everybody who can publish
// that definition.
const AnyVersion = "*"

// DefaultPath is the PATH of programs when the policy sets none.
const DefaultPath = "/usr/local/bin:/usr/bin:/bin"

// Policy is the content of policy.toml. With only Format set, it allows nothing.
type Policy struct {
	Format      int                 `toml:"format"`                // 1
	Tags        []string            `toml:"tags,omitempty"`        // words by which users choose sites, such as gpu
	Environment map[string]string   `toml:"environment,omitempty"` // environment variables of every code
	Software    map[string]Software `toml:"software,omitempty"`    // what the software names of definitions mean here
	Fetch       Fetch               `toml:"fetch,omitempty"`       // what the agent may fetch as inputs; nothing else
	Data        []Data              `toml:"data,omitempty"`        // inputs that are at the site already
	Unpack      Unpack              `toml:"unpack,omitempty"`      // limits for inputs that are unpacked
	Cache       Cache               `toml:"cache,omitempty"`       // where codes keep what they download
	Stay        *Stay               `toml:"stay,omitempty"`        // room for results that stay here; missing: none do
	Packages    *Packages           `toml:"packages,omitempty"`    // missing: codes with packages do not run
	Energy      *Energy             `toml:"energy,omitempty"`      // factors for the estimate of energy; missing: it is unknown
	Allow       []Rule              `toml:"allow"`                 // what may run; nothing else

	ModulesInit string `toml:"modules_init,omitempty"` // script that defines the command module
	Tests       bool   `toml:"tests,omitempty"`        // the site runs the test jobs of the codes that it allows

	Ignored  config.Errors `toml:"-"` // unknown tables that do not stop an agent; see config.SplitIgnored
	Warnings []string      `toml:"-"` // about values that may not be meant as they are read

	// Restrictions have the URLs that lead into restricted data folders. Links inside the folders are not searched.
	Restrictions []siteapi.Restriction `toml:"-"`
}

// Rule allows one definition, or what some keys have signed. A request must satisfy every clause of at least one rule.
type Rule struct {
	Definition  string          `toml:"definition,omitempty"`   // name of the definition; with Keys, also siteapi.AnyCode
	Scripts     bool            `toml:"scripts,omitempty"`      // in place of Definition: the scripts that Keys have signed
	Keys        []string        `toml:"keys,omitempty"`         // public keys, of which one must have signed
	Digests     []string        `toml:"digest,omitempty"`       // allowed digests: exactly this code, whoever publishes it
	Versions    []string        `toml:"version,omitempty"`      // allowed versions, or AnyVersion
	Drafts      bool            `toml:"drafts,omitempty"`       // also drafts with these digests or versions
	Owners      []string        `toml:"owners,omitempty"`       // allowed owners of jobs; missing: every user
	MaxCores    int             `toml:"max_cores,omitempty"`    // 0: no limit; in the file, the key is left out
	MaxMemory   config.Size     `toml:"max_memory,omitempty"`   // 0: no limit
	MaxDuration config.Duration `toml:"max_duration,omitempty"` // greatest run limit of a job; 0: no limit
	MaxOutput   config.Size     `toml:"max_output,omitempty"`   // of all outputs of an attempt; 0: no limit

	// Sandbox demands or forbids the sandbox. nil: a rule with keys demands it, and others have the batch system's default.
	// Parse sets it for all rules of a policy with restricted data.
	Sandbox *bool `toml:"sandbox,omitempty"`

	// Where and on whose account the batch system runs the jobs; empty: its defaults.
	Partition string   `toml:"partition,omitempty"`
	Account   string   `toml:"account,omitempty"`
	QOS       string   `toml:"qos,omitempty"`
	Options   []string `toml:"options,omitempty"` // further options of the submit command
}

// Request is a job that is to run here.
type Request struct {
	Definition  string        // a siteapi.RuleName
	Key         string        // whose signature the caller has checked; empty: there is none
	Version     string        // 1 to 3 numbers
	Draft       bool          // the files are a draft of this version
	Digest      string        // SHA-256 in lower-case hexadecimal, as computed here from the files that will run
	Pinned      string        // digest of this version's first request here; empty: this is the first
	Owner       string        // the job's owner
	Cores       int           // to be reserved
	MemoryBytes int64         // to be reserved
	Duration    time.Duration // run limit of the job; 0: none
	URLs        []string      // of inputs that are given by URL
	// Fits reports whether the part of the batch system that a rule selects can run the job. nil: all can.
	Fits func(*Rule) bool
	// Blocked reports whether a rule gets no jobs at the moment. nil: none is blocked.
	Blocked func(*Rule) bool
}

// Refusal is why a request is refused. It wraps ErrRefused.
type Refusal struct {
	Rule int // number of the rule in the file, from 1; 0: no rule is for the definition
	// Clause is the key of the clause: definition, keys, drafts, digest, version, owners, max_cores, max_memory,
	// max_duration, max_output, sandbox, fetch.urls, data.definitions or tests.
	Clause string
	Why    string // for people
}

// Error names the rule and the clause, so that the user can ask the site to change them.
func (r *Refusal) Error() string {
	if r.Rule == 0 {
		return fmt.Sprintf("%v: %s", ErrRefused, r.Why)
	}
	return fmt.Sprintf("%v: rule %d, %s: %s", ErrRefused, r.Rule, r.Clause, r.Why)
}

// Unwrap makes a Refusal an ErrRefused.
func (r *Refusal) Unwrap() error { return ErrRefused }

// Load reads and validates policy.toml. Mistakes in the file are a config.Errors with line numbers.
func Load(path string) (*Policy, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the policy: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, config.MaxFile+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return Parse(path, text)
}

// Parse validates the text of a policy. file is its name in errors.
func Parse(file string, text []byte) (*Policy, error) {
	p := &Policy{}
	ignored, err := config.SplitIgnored(config.Decode(file, text, p))
	if err != nil {
		return nil, err
	}
	p.Ignored = ignored

	where, err := config.Locate(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	locate := func(all []problem) (errs config.Errors) {
		for _, wrong := range all {
			line, column := where.Find(wrong.key)
			errs = append(errs, &config.Error{File: file, Line: line, Column: column, Key: wrong.key, Problem: wrong.text})
		}
		return errs
	}
	if err := locate(slices.Concat(p.problems(), p.emptyLimits(where), p.restrictionProblems(where))).Err(); err != nil {
		return nil, err
	}
	p.demandSandbox()
	p.Restrictions = p.findRestrictions()
	for _, e := range locate(p.unexpanded()) {
		p.Warnings = append(p.Warnings, e.Error())
	}
	return p, nil
}

// emptyLimits finds clauses with an empty value. In a Rule an empty value means no limit, but the author of "owners =
// []" or "max_cores = 0" may mean that nothing is allowed.
func (p *Policy) emptyLimits(where *config.Positions) []problem {
	found := append(p.Fetch.emptyLimits(where), p.Unpack.emptyLimits(where)...)
	found = append(found, p.Stay.emptyLimits(where)...)
	for i, rule := range p.Allow {
		for _, clause := range []struct {
			key   string
			empty bool
			more  string
		}{
			{"digest", len(rule.Digests) == 0 && len(rule.Versions)+len(rule.Keys) > 0, "remove the key to match " +
				"by version alone"},
			{"version", len(rule.Versions) == 0 && len(rule.Digests)+len(rule.Keys) > 0, "remove the key to match " +
				"by digest alone"},
			{"keys", len(rule.Keys) == 0 && !rule.Scripts, "remove the key if no signature is required"},
			{"owners", len(rule.Owners) == 0, "remove the key for no limit"},
			{"max_cores", rule.MaxCores == 0, "remove the key for no limit"},
			{"max_memory", rule.MaxMemory == 0, "remove the key for no limit"},
			{"max_duration", rule.MaxDuration == 0, "remove the key for no limit"},
			{"max_output", rule.MaxOutput == 0, "remove the key for no limit"},
		} {
			if key := fmt.Sprintf("allow[%d].%s", i, clause.key); clause.empty && where.Has(key) {
				found = append(found, problem{key, "the value is empty; " + clause.more + ", or remove the rule to allow nothing"})
			}
		}
	}
	return found
}

// Match returns the number, from 1, of the first rule that allows the request, or a *Refusal by the rule of which
// most clauses allow it. A rule that selects a fitting part of the batch system is preferred, and among these a rule
// that is not blocked. The caller enforces the rule's limits.
func (p *Policy) Match(r Request) (int, error) {
	if r.Owner == siteapi.TestOwner && !p.Tests {
		return 0, &Refusal{Clause: "tests", Why: "the site does not run test jobs"}
	}
	for _, text := range r.URLs {
		if err := p.allowsURL(r, text); err != nil {
			return 0, err
		}
	}

	var nearest *Refusal
	most, blocked, unfit := -1, 0, 0
	for i := range p.Allow {
		rule := &p.Allow[i]
		if !rule.isFor(r) {
			continue
		}
		allowed, clause, why := rule.firstRefusal(r)
		if clause == "" {
			switch {
			case r.Fits != nil && !r.Fits(rule):
				unfit = cmp.Or(unfit, i+1)
			case r.Blocked != nil && r.Blocked(rule):
				blocked = cmp.Or(blocked, i+1)
			default:
				return i + 1, nil
			}
			continue
		}
		if allowed > most {
			most, nearest = allowed, &Refusal{Rule: i + 1, Clause: clause, Why: why}
		}
	}

	if number := cmp.Or(blocked, unfit); number > 0 {
		return number, nil
	}
	if nearest == nil {
		return 0, &Refusal{Clause: "definition", Why: fmt.Sprintf("no rule allows the definition %q", r.Definition)}
	}
	return 0, nearest
}

// TooLarge returns the refusal of outputs that are larger than the rule's MaxOutput.
func TooLarge(rule int, bytes, most int64) *Refusal {
	return &Refusal{Rule: rule, Clause: "max_output",
		Why: fmt.Sprintf("the outputs have %d bytes; the limit is %d", bytes, most)}
}

// firstRefusal returns the first clause that refuses the request, or "", and how many clauses before it allow the
// request.
func (rule *Rule) firstRefusal(r Request) (passed int, clause, why string) {
	unlisted := func(value string) string { return fmt.Sprintf("%q is not one of the allowed values", value) }
	for _, c := range []struct {
		key         string
		absent, met bool
		why         string
	}{
		{"keys", len(rule.Keys) == 0, slices.Contains(rule.Keys, r.Key), "the job is not signed with any of the " +
			"rule's keys"},
		{"drafts", !r.Draft, rule.Drafts, "the rule does not allow drafts"},
		{"digest", len(rule.Digests) == 0, slices.Contains(rule.Digests, r.Digest), unlisted(r.Digest)},
		{"version", len(rule.Versions) == 0, rule.allowsVersion(r.Version) && !rule.digestChanged(r), rule.versionRefusal(r)},
		{"owners", len(rule.Owners) == 0, r.Owner == siteapi.TestOwner || slices.Contains(rule.Owners, r.Owner),
			unlisted(r.Owner)},
		{"max_cores", rule.MaxCores == 0, r.Cores <= rule.MaxCores,
			fmt.Sprintf("the job needs %d cores; the limit is %d", r.Cores, rule.MaxCores)},
		{"max_memory", rule.MaxMemory == 0, r.MemoryBytes <= int64(rule.MaxMemory),
			fmt.Sprintf("the job needs %v of memory; the limit is %v", config.Size(r.MemoryBytes), rule.MaxMemory)},
		// A job without a run limit exceeds every limit.
		{"max_duration", rule.MaxDuration == 0, r.Duration > 0 && r.Duration <= rule.MaxDuration.Std(),
			fmt.Sprintf("the job requests %v; the limit is %v", describeDuration(r.Duration), rule.MaxDuration)},
	} {
		switch {
		case c.absent:
		case !c.met:
			return passed, c.key, c.why
		default:
			passed++
		}
	}
	return passed, "", ""
}

// AllowsCode reports whether the rule allows the files of a request, for some user and within some limits.
func (rule *Rule) AllowsCode(r Request) bool {
	files := Rule{Digests: rule.Digests, Versions: rule.Versions, Drafts: rule.Drafts, Keys: rule.Keys}
	_, clause, _ := files.firstRefusal(r)
	return rule.isFor(r) && clause == ""
}

// ByVersion reports whether the rule allows versions without naming digests or keys. Their digests are pinned.
func (rule *Rule) ByVersion() bool { return len(rule.Digests)+len(rule.Keys) == 0 }

func (rule *Rule) allowsVersion(version string) bool {
	return slices.Contains(rule.Versions, version) || slices.Contains(rule.Versions, AnyVersion)
}

// digestChanged reports whether a version has other files than at its first request.
func (rule *Rule) digestChanged(r Request) bool {
	return rule.ByVersion() && r.Pinned != "" && r.Pinned != r.Digest
}

func (rule *Rule) versionRefusal(r Request) string {
	if !rule.allowsVersion(r.Version) {
		return fmt.Sprintf("%q is not one of the allowed values", r.Version)
	}
	return fmt.Sprintf("this site first saw %s %s with the digest %s, but the same version now has the digest %s. "+
		"A published version must not change, so check the files with the publisher. To accept the new files, "+
		"remove this version's line from the site's %s",
		r.Definition, r.Version, r.Pinned, r.Digest, PinsFile)
}

func describeDuration(d time.Duration) string {
	if d <= 0 {
		return "unlimited run time"
	}
	return config.Duration(d).String()
}

var variablePattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

// MaySet reports whether a site may set an environment variable for codes.
func MaySet(name string) bool {
	return variablePattern.MatchString(name) && !strings.HasPrefix(name, "CONSORT_")
}

// problem is one mistake in a policy. The key is a path as in config.Error.
type problem struct{ key, text string }

// problems returns all mistakes.
func (p *Policy) problems() []problem {
	if p.Format == 0 {
		return []problem{{"format", fmt.Sprintf("the file must begin with format = %d", Format)}}
	}
	if p.Format != Format { // the other keys may have another meaning
		return []problem{{"format", fmt.Sprintf("the file has format = %d; this program supports %d", p.Format, Format)}}
	}
	var all []problem
	for i := range p.Allow {
		for _, wrong := range p.Allow[i].problems() {
			all = append(all, problem{fmt.Sprintf("allow[%d].%s", i, wrong.key), wrong.text})
		}
	}
	all = append(all, tagProblems(p.Tags)...)
	all = append(all, p.Fetch.problems()...)
	all = append(all, dataProblems(p.Data)...)
	all = append(all, p.Cache.problems()...)
	all = append(all, p.Energy.problems()...)
	all = append(all, p.Packages.problems()...)
	all = append(all, environmentProblems("environment", p.Environment)...)
	return append(all, p.softwareProblems()...)
}

func tagProblems(tags []string) []problem {
	if len(tags) > siteapi.MaxTags {
		return []problem{{"tags", fmt.Sprintf("there are %d tags; the limit is %d", len(tags), siteapi.MaxTags)}}
	}
	var all []problem
	for i, tag := range tags {
		key := fmt.Sprintf("tags[%d]", i)
		switch {
		case !ids.ValidName(tag):
			all = append(all, problem{key, fmt.Sprintf("%q must have only lower-case letters, digits and single "+
				"hyphens", tag)})
		case slices.Contains(tags[:i], tag):
			all = append(all, problem{key, fmt.Sprintf("%q is a duplicate", tag)})
		}
	}
	return all
}

// problems returns the mistakes in the rule, with keys relative to it.
func (rule *Rule) problems() []problem {
	all := rule.keyProblems()
	if !ids.ValidName(rule.Definition) && !rule.Scripts && (rule.Definition != siteapi.AnyCode || len(rule.Keys) == 0) {
		all = append(all, problem{"definition", fmt.Sprintf("%q is not a valid definition name", rule.Definition)})
	}
	if len(rule.Digests)+len(rule.Versions)+len(rule.Keys) == 0 && !rule.Scripts {
		all = append(all,
			problem{"digest",
				fmt.Sprintf(`the rule must say which code it allows: digest = ["…"], version = ["1.0"], or version = [%q] for any`,
					AnyVersion)})
	}
	for i, d := range rule.Digests {
		if !ids.ValidSHA256(d) {
			all = append(all,
				problem{fmt.Sprintf("digest[%d]", i), fmt.Sprintf("%q is not a SHA-256 in 64 lower-case hexadecimal digits", d)})
		}
	}
	for i, v := range rule.Versions {
		if v != AnyVersion && !ids.ValidVersion(v) {
			all = append(all,
				problem{fmt.Sprintf("version[%d]", i),
					fmt.Sprintf("%q must be a version of 1 to 3 numbers, such as 1.2.0, or %q", v, AnyVersion)})
		}
	}
	if i := slices.Index(rule.Owners, ""); i >= 0 {
		all = append(all, problem{fmt.Sprintf("owners[%d]", i), "an owner is empty"})
	}
	if rule.MaxCores < 0 {
		all = append(all, problem{"max_cores", "must not be negative"})
	}
	return all
}

func environmentProblems(key string, env map[string]string) []problem {
	var all []problem
	for _, name := range slices.Sorted(maps.Keys(env)) {
		switch {
		case !MaySet(name):
			all = append(all, problem{key + "." + name, "a policy may not set a variable with this name"})
		case strings.IndexByte(env[name], 0) >= 0:
			all = append(all, problem{key + "." + name, "the value has a NUL byte"})
		}
	}
	return all
}

// Subject returns what the rule is for, as siteapi.AcceptRule.Definition has it.
func (rule *Rule) Subject() string {
	if rule.Scripts {
		return siteapi.Scripts
	}
	return rule.Definition
}

func (rule *Rule) isFor(r Request) bool { return siteapi.IsRuleFor(rule.Subject(), r.Definition) }

func (rule *Rule) keyProblems() (all []problem) {
	for i, key := range rule.Keys {
		if !userkey.Valid(key) {
			all = append(all, problem{fmt.Sprintf("keys[%d]", i), userkey.Rule})
		}
	}
	if rule.Scripts && len(rule.Keys) == 0 {
		all = append(all, problem{"scripts", `needs the keys of the users who may run scripts: keys = ["…"]`})
	}
	if rule.Scripts && (rule.Definition != "" || rule.Drafts || len(rule.Digests)+len(rule.Versions) > 0) {
		all = append(all, problem{"scripts", "cannot be used with definition, digest, version or drafts; write two rules"})
	}
	return all
}
