package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/config"
)

// Variables returns the environment variables that the site sets for a code which needs the named software: those of
// the policy, then those of each software, whose directories are in front of PATH. Software that is not in the policy
// must be in the ordinary PATH.
func (p *Policy) Variables(software ...string) map[string]string {
	return p.VariablesOver(nil, software...)
}

// VariablesOver is Variables for a code that has some before.
func (p *Policy) VariablesOver(before map[string]string, software ...string) map[string]string {
	env := map[string]string{"PATH": DefaultPath}
	maps.Copy(env, before)
	setVariables(env, p.Environment)

	for _, name := range software {
		s := p.Software[name]
		setVariables(env, s.Environment)
		if len(s.Path) > 0 {
			env["PATH"] = strings.Join(append(slices.Clone(s.Path), env["PATH"]), ":")
		}
	}
	return env
}

func setVariables(env, more map[string]string) {
	for name, value := range more {
		env[name] = withEarlierValue(name, value, env[name])
	}
}

// withEarlierValue replaces the variable's own name in a list such as "/opt/bin:$PATH". An empty entry would add the
// working directory to the list, so without an earlier value the entry is left out.
func withEarlierValue(name, value, earlier string) string {
	var entries []string
	for entry := range strings.SplitSeq(value, ":") {
		if entry != "$"+name && entry != "${"+name+"}" {
			entries = append(entries, entry)
		} else if earlier != "" {
			entries = append(entries, earlier)
		}
	}
	return strings.Join(entries, ":")
}

// unexpanded returns the values that look as if a shell would read them. They stay as they are, because a "$" can be
// meant, as in a password.
func (p *Policy) unexpanded() []problem {
	var all []problem
	check := func(key string, values ...string) {
		for _, v := range values {
			if part := config.NeedsShell(v); part != "" {
				all = append(all, problem{key, fmt.Sprintf("%s is not expanded; write its value", part)})
			}
		}
	}
	checkVariables := func(key string, env map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(env)) {
			check(key+"."+name, withEarlierValue(name, env[name], ""))
		}
	}

	checkVariables("environment", p.Environment)
	check("modules_init", p.ModulesInit)
	check("cache.path", p.Cache.Path)
	check("packages.path", cmp.Or(p.Packages, new(Packages)).Path)
	for i, d := range p.Data {
		check(fmt.Sprintf("data[%d].path", i), d.Path)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Software)) {
		key, s := "software."+name, p.Software[name]
		checkVariables(key+".environment", s.Environment)
		check(key+".path", s.Path...)
		check(key+".bind", s.Bind...)
		check(key+".conda", s.Conda)
		check(key+".from", s.From)
	}
	return all
}
