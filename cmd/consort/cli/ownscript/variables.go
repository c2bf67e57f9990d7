package ownscript

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/definition"
)

// Templates returns the texts in which {NAME} stands for the value of a row.
func (c *Command) Templates() []string { return slices.Concat(c.Words[1:], c.Env) }

func (c *Command) lookupEnv(name string) (value string, isSet bool) {
	if c.LookupEnv == nil {
		return "", false
	}
	return c.LookupEnv(name)
}

func checkVariableName(name string) error {
	if name == "PWD" {
		return fmt.Errorf("%q is always the job's working directory, and cannot be set", name)
	}
	if err := definition.CheckVariableName(name); err != nil {
		return fmt.Errorf("%q %w", name, err)
	}
	return nil
}

// readVariables reads Env and the user's PYTHONPATH.
func (s *Script) readVariables(context.Context) error {
	s.variables = map[string]string{}
	for _, text := range s.Env {
		if err := s.readVariable(text); err != nil {
			return fmt.Errorf("--env: %w", err)
		}
	}

	if !s.namesPythonPath && s.Account.InPlace == nil {
		list, _ := s.lookupEnv(pythonPathName)
		s.setPythonPath(list, false)
	}
	return nil
}

func (s *Script) readVariable(text string) error {
	name, value, hasValue := strings.Cut(text, "=")
	if err := checkVariableName(name); err != nil {
		return err
	}

	template := s.Rows.template(value)
	if !hasValue {
		own, isSet := s.lookupEnv(name)
		if !isSet {
			return fmt.Errorf("the variable %s is not set; export it, or write --env %[1]s=VALUE", name)
		}
		value = own
		template = escape(own)
	}

	switch {
	case !utf8.ValidString(value):
		return fmt.Errorf("the value of %s is not UTF-8", name)
	case len(value) > definition.MaxArgument:
		return fmt.Errorf("the value of %s has more than %d bytes; pass it in a file", name, definition.MaxArgument)
	case s.Account.InPlace != nil: // no path leads into a copy
		s.variables[name] = template
		return nil
	case name == pythonPathName && template != escape(value):
		return fmt.Errorf("%s cannot vary in a sweep; pass the directory as an argument, and add it to sys.path", name)
	case name == pythonPathName:
		s.namesPythonPath = true
		s.setPythonPath(value, hasValue)
		return nil
	}

	if p := s.relative(value); filepath.IsAbs(value) && s.dir().IsInProject(p) {
		s.Notef("Warning: the value of %s is a path on this machine, which may not exist at the site. In the "+
			"job's copy of the project, that path is %s", name, p)
	}
	s.variables[name] = template
	return nil
}

// environment returns the table run.environment.
func (s *Script) environment() map[string]string {
	all := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(s.listedVariables)) {
		if checkVariableName(name) == nil && name != pythonPathName && !slices.Contains(s.SecretNames, name) {
			all[name] = escape(s.listedVariables[name])
		}
	}
	maps.Copy(all, s.variables)

	if s.runsNotebook {
		all[runnerVariable] = s.notebookRunner()
	}
	return all
}

// ChangedVariables names the variables and secrets in which two versions of a script differ.
func ChangedVariables(a, b *definition.Definition) []string {
	var changed []string
	for _, pair := range [][2]*definition.Definition{{a, b}, {b, a}} {
		for name, value := range pair[0].Run.Environment {
			if other, isSet := pair[1].Run.Environment[name]; !isSet || other != value {
				changed = append(changed, "the variable "+name)
			}
		}
		for parameter, name := range pair[0].Script.Secrets {
			if pair[1].SecretVariable(parameter) != name {
				changed = append(changed, "the secret "+name)
			}
		}
	}
	if !slices.Equal(a.Script.PythonPath, b.Script.PythonPath) {
		changed = append(changed, "the variable "+pythonPathName)
	}

	if shellOf(a) != shellOf(b) {
		changed = append(changed, "the variables from your shell")
	}

	slices.Sort(changed)
	return slices.Compact(changed)
}
