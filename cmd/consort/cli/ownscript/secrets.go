package ownscript

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/script"
	"consort/shared/usertext"
)

// ReadSecrets returns the values of the variables that --secret names.
func ReadSecrets(names []string, lookupEnv func(string) (string, bool)) (map[string]string, error) {
	values := map[string]string{}
	for _, name := range names {
		if strings.Contains(name, "=") {
			return nil, errors.New("--secret takes no value, because other users can see a command line; " +
				"export the variable, and write --secret NAME")
		}
		if err := checkVariableName(name); err != nil {
			return nil, fmt.Errorf("--secret: %w", err)
		}

		value, _ := lookupEnv(name)
		switch {
		case name == pythonPathName:
			return nil, fmt.Errorf("--secret: %s cannot be secret, because its value is always stored with the "+
				"job; use --env", name)
		case value == "":
			return nil, fmt.Errorf("--secret: the variable %s is empty or not set; export it first", name)
		case len(value) > script.MaxSecret:
			return nil, fmt.Errorf("--secret: the value of %s has more than %d bytes", name, script.MaxSecret)
		}
		values[name] = value
	}
	return values, nil
}

// readSecrets fills SecretValues. It needs the source.
func (s *Script) readSecrets(context.Context) (err error) {
	const minTelling = 8 // a shorter value can be in a text by chance
	s.SecretValues, err = ReadSecrets(s.SecretNames, s.lookupEnv)
	if err != nil {
		return err
	}

	for name, value := range s.SecretValues {
		if _, isPublic := s.variables[name]; isPublic {
			return fmt.Errorf("%s is given with both --env and --secret; leave out one of them", name)
		}
		if len(value) < minTelling {
			continue
		}

		if place := s.placeOf(value); place != "" {
			return fmt.Errorf("the secret %s would be stored unencrypted with the job, because its value is also in %s; "+
				"remove it there, and let the script read the variable %[1]s", name, place)
		}
	}
	return nil
}

// placeOf returns a stored part of the job that contains a value, or "".
func (s *Script) placeOf(value string) string {
	hasValue := func(text string) bool { return strings.Contains(text, escape(value)) }
	if slices.ContainsFunc(slices.AppendSeq(slices.Clone(s.argv), maps.Values(s.variables)), hasValue) {
		return "the command"
	}
	for _, c := range s.Rows.columns {
		if slices.ContainsFunc(c.cells, func(cell string) bool { return strings.Contains(cell, value) }) {
			return "the values of " + c.name
		}
	}
	for _, p := range slices.Sorted(maps.Keys(s.source)) {
		if strings.Contains(string(s.source[p]), value) {
			return p
		}
	}
	return ""
}

// secretParameters returns script.secrets. Names of parameters are shorter than those of variables, and ignore case.
func (s *Script) secretParameters() map[string]string {
	const maxName = 50
	isTaken := map[string]bool{}
	for _, c := range s.Rows.columns {
		isTaken[strings.ToLower(c.name)] = true
	}

	variables := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(s.SecretValues)) {
		parameter := "secret_" + usertext.Clip(name, maxName)
		for isTaken[strings.ToLower(parameter)] {
			parameter += "_"
		}
		isTaken[strings.ToLower(parameter)] = true
		variables[parameter] = name
	}
	return variables
}
