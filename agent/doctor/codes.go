package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/agent"
	"consort/agent/allow"
	"consort/agent/attempt/launch"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

// checkCodes tries the software of the newest allowed version of each code whose jobs run in the place of t.
func (t *trials) checkCodes(ctx context.Context, site agent.Config) []Result {
	if t.policy == nil {
		return nil // checkPolicy reports it
	}
	var names []string
	for i, rule := range t.policy.Allow {
		if reflect.DeepEqual(t.where, agent.PlacementOf(&t.policy.Allow[i])) && !slices.Contains(names, rule.Definition) &&
			len(rule.Keys) == 0 {
			names = append(names, rule.Definition)
		}
	}
	const codesAtOnce = 4
	all := make([][]Result, len(names))
	var jobs errgroup.Group
	jobs.SetLimit(codesAtOnce)
	for i, name := range names {
		jobs.Go(func() error {
			all[i] = t.checkCode(ctx, site, name)
			return nil
		})
	}
	_ = jobs.Wait() // they have no errors
	return slices.Concat(all...)
}

func (t *trials) checkCode(ctx context.Context, site agent.Config, name string) []Result {
	spool, err := definition.NewSpool("")
	if err != nil {
		return []Result{notChecked("code "+name, err)}
	}
	defer spool.Close()
	ctx, cancel := context.WithTimeout(ctx, t.cfg.TrialTimeout)
	defer cancel()
	code, rule, err := allow.FetchAllowed(ctx, site, name, "", spool)
	if err != nil { // other checks report the network, and a rule can be older than its code
		return []Result{notChecked("code "+name, err)}
	}
	if code == nil || !reflect.DeepEqual(t.where, agent.PlacementOf(rule)) {
		return nil
	}
	return TryReports(ctx, t.system, t.placed(agent.Trial{Code: code, Sandbox: site.SandboxOf(rule)}))
}

func notChecked(check string, why error) Result {
	return ok(check, "the code's software was not checked: "+why.Error())
}

// reportScript defines a function that runs a command, and prints a line with its status and the telling part of its
// output: the start if it works, else the last line.
const reportScript = `! command -v timeout >/dev/null || limit="timeout -s KILL 20"
report() {
	output=$($limit "$@" 2>&1 </dev/null)
	status=$?
	[ $status = 0 ] || output=$(printf '%s\n' "$output" | tail -n 1)
	printf 'report %s %.150s' $status "$output" | tr '\n' ' '
	echo
}
`

// HasReports reports whether TryReports has something to try. With packages, the software may be among them.
func HasReports(d *definition.Definition) bool {
	return d.Packages == nil &&
		slices.ContainsFunc(d.Software, func(s definition.Software) bool { return len(s.Report) > 0 })
}

// TryReports runs the commands by which the software of t.Code reports its version, in one trial job. They are programs
// of the code's author, so the policy must allow the code.
func TryReports(ctx context.Context, system Batch, t agent.Trial) (all []Result) {
	d, script := t.Code.Definition, reportScript
	if !HasReports(d) {
		return nil
	}
	software := slices.DeleteFunc(slices.Clone(d.Software), func(s definition.Software) bool { return len(s.Report) == 0 })
	for _, s := range software {
		script += "report " + shellword.Join(s.Report) + "\n"
	}
	t.Command, t.Resources.MemoryBytes = []string{"/bin/sh", "-c", script}, min(int64(d.Limits.Memory.Default), 2<<30)
	output, err := system.Run(ctx, t)
	check, lines := "code "+d.Name, reportLine.FindAllStringSubmatch(output, len(software))
	if err != nil || len(lines) < len(software) {
		return []Result{notChecked(check, cmp.Or(err, errors.New("the trial job printed less output than expected")))}
	}

	var found []string
	for i, s := range software {
		if status, text := lines[i][1], lines[i][2]; status != "0" {
			all = append(all, problem(check,
				fmt.Sprintf("the software %s of %s %s was not found: its report command ended with status %s: %+q",
					s.Name, d.Name, d.Version, status, strings.TrimSpace(text)),
				fmt.Sprintf(`install it, or name it with "consort-agent software add %s"; until then, the jobs of this code `+
					"will probably fail here", s.Name)))
		} else {
			found = append(found, strings.TrimSpace(s.Name+" "+launch.VersionIn([]byte(text))))
		}
	}
	if all == nil {
		all = append(all, ok(check, "a trial job found "+strings.Join(found, ", ")))
	}
	return all
}

var reportLine = lazyregexp.New(`(?m)^report (\d+) (.*)$`)
