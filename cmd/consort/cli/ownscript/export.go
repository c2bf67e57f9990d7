package ownscript

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/cmd/consort/cli/project"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
)

// This file obeys --export for a job that cannot get the environment of this shell; see shell.go. ALL then means the
// environment of a login at the site, because the server stores what a job gets.

var (
	exportMode = lazyregexp.New(`^(?i:ALL|NONE|NIL)$`)
	// ofSession matches the variables of a terminal, a desktop or a batch job. No job misses them.
	ofSession = lazyregexp.New(`^(_.*|HOME|USER(NAME)?|LOGNAME|SHELL|(OLD)?PWD|SHLVL|HOST(NAME)?|MAIL|LANG(UAGE)?|PS\d|STY|` +
		`WINDOW.*|DISPLAY|XAUTHORITY|(COLOR)?TERM.*|TMUX.*|LESS.*|LS_COLORS|MOTD_SHOWN|KRB5CCNAME|LINES|COLUMNS|` +
		`(LC|SSH|XDG|DBUS|VSCODE|CONSORT|SLURM|BASH_FUNC)_.*)$`)
	// ofMachine matches the variables whose values are useless on another machine.
	ofMachine = lazyregexp.New(`^((LD_LIBRARY_|MAN|MODULE|PYTHON)?PATH|TMPDIR|CONDA_.*|VIRTUAL_ENV)$`)
)

func (s *Script) readExports(context.Context) error {
	switch {
	case !s.job.isJobScript:
	case s.canPassShell():
		s.passShell()
	default:
		s.exportOverLogin()
	}
	return nil
}

// exportOverLogin adds the variables that --export names, and warns of those that the script may miss.
func (s *Script) exportOverLogin() {
	o := cmp.Or(s.job.find("export"), &sbatch.Option{Value: "ALL"})
	var items []string
	isNamed := map[string]bool{}
	for _, item := range sbatch.ExportItems(o.Value) {
		name, _, hasValue := strings.Cut(item, "=")
		isNamed[name] = true
		if hasValue || exportMode.MatchString(name) || s.job.isFromSite && o.Line > 0 {
			items = append(items, item)
		} else {
			items = append(items, s.exportOwn(name))
		}
	}
	o.Value = strings.Join(items, ",")

	exportsAll := slices.ContainsFunc(items, func(item string) bool { return strings.EqualFold(item, "ALL") })
	if exportsAll || s.job.isFromSite && o.Line > 0 {
		s.warnOfVariables(isNamed, s.job.isFromSite && o.Line > 0)
	}
}

// exportOwn gives the job the user's value of a variable, and returns its item for --export.
func (s *Script) exportOwn(name string) (item string) {
	value, isSet := s.lookupEnv(name)
	_, isGiven := s.variables[name]
	switch {
	case !isSet, isGiven, slices.Contains(s.SecretNames, name):
	case name == "PATH" && s.isAtSite():
		return name + "=" + value
	case s.isOfNoUse(name) && !s.isAtSite(), checkVariableName(name) != nil, !utf8.ValidString(value):
		s.note("These variables get their values from a login at the site, not from this shell", name)
	default:
		s.variables[name] = escape(value)
		s.note("Your values of these variables are passed to the job, and stored unencrypted with the job", name)
	}
	return name
}

func (s *Script) isOfNoUse(variable string) bool {
	return ofSession.MatchString(variable) || ofMachine.MatchString(variable) && !s.isAtSite()
}

// warnOfVariables names what sbatch would have passed on. At the site, those are all differences from a login. Elsewhere,
// only the script's text can tell which variables matter. isUntrusted means that the named variables were left out too.
func (s *Script) warnOfVariables(isNamed map[string]bool, isUntrusted bool) {
	var ofLogin map[string]string
	if s.isAtSite() && s.LoginVariables != nil {
		ofLogin = s.LoginVariables()
	}
	text := slices.Concat(s.job.text, []byte("\n"+strings.Join(s.Words, " ")))

	leftOut := map[string]bool{}
	for _, entry := range s.Environ {
		name, value, _ := strings.Cut(entry, "=")
		_, isGiven := s.variables[name]
		switch {
		case isGiven, s.isOfNoUse(name), slices.Contains(s.SecretNames, name), isNamed[name] && !isUntrusted:
		case ofLogin != nil && name == "PATH": // sshd begins with another list than the agent
		case ofLogin != nil && ofLogin[name] != value, ofLogin == nil && (isNamed[name] || readsVariable(text, name)):
			leftOut[name] = true
		}
	}
	if len(leftOut) == 0 {
		return
	}

	names := slices.Sorted(maps.Keys(leftOut))
	isUnread := func(name string) bool { return !readsVariable(text, name) }
	read := slices.DeleteFunc(slices.Clone(names), isUnread)
	names = append(read, slices.DeleteFunc(names, func(name string) bool { return !isUnread(name) })...)
	option := "--env " + names[0]
	if s.IsJobScript {
		option = "--export=ALL," + names[0]
	}
	s.Warnf("Warning: the job starts in a new login environment, without these variables from your shell: %s. Set "+
		"them in the script, or pass them with an option such as %s", project.Some(names), option)
}

// readsVariable reports whether a script uses a variable before it sets it.
func readsVariable(text []byte, name string) bool {
	if !utf8.ValidString(name) || !project.HasWord(text, name) && !strings.Contains(string(text), "$"+name) {
		return strings.Contains(string(text), "${"+name+"-")
	}
	quoted := regexp.QuoteMeta(name)
	use := regexp.MustCompile(`(\$\{?[#!?]?|["']|printenv |\(\([^)\n]*\b)` + quoted + `\b`).FindIndex(text)
	set := regexp.MustCompile(`(?m)^(export +)?` + quoted + `=.*`).FindIndex(text)
	return use != nil && (set == nil || use[0] < set[1])
}

// translateExport obeys --export where no sbatch gets it.
func (s *Script) translateExport(list string) (why string) {
	for _, item := range sbatch.ExportItems(list) {
		name, value, hasValue := strings.Cut(item, "=")
		if !hasValue {
			continue
		}
		if err := checkVariableName(name); err != nil {
			return err.Error()
		}
		s.variables[name] = escape(value)
	}
	s.Account.ExportNone = s.Account.ExportNone || strings.EqualFold(list, "NONE")
	return ""
}
